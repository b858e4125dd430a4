/* See users_file.h. */
#include "api/zookeeper/users_file.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

static bool take_line(struct slice line, struct slice user, struct buffer *password)
{
    struct slice byte_order_mark = SLICE("\xef\xbb\xbf");
    if (slice_starts_with(line, byte_order_mark)) line = slice_skip(line, byte_order_mark.size);
    while (line.size && (line.data[line.size - 1] == '\n' || line.data[line.size - 1] == '\r')) line.size--;
    if (!line.size || line.data[0] == '#') return true;
    if (memchr(line.data, 0, line.size)) return false;
    struct slice name = slice_take_until(&line, ':');
    if (slice_equal(name, user) && !password->size) buffer_add_slice(password, line);
    return name.size && line.size;
}

bool zk_users_file_find(const char *path, struct slice user, struct buffer *password, char *error,
                        size_t error_size)
{
    FILE *file = fopen(path, "re");
    char *line = NULL;
    size_t capacity = 0, number = 0;
    bool valid = true;
    for (ssize_t size; file && valid && (size = getline(&line, &capacity, file)) >= 0; number++)
        valid = take_line(slice_of(line, (size_t)size), user, password);
    bool readable = file && !ferror(file);
    if (!readable)
        snprintf(error, error_size, "cannot read --zookeeper-users-file %s: %s", path, strerror(errno));
    else if (!valid)
        snprintf(error, error_size, "line %zu of --zookeeper-users-file %s must be NAME:PASSWORD", number,
                 path);
    if (file) fclose(file);
    free(line);
    return readable && valid;
}
