/* See users_file.h. */
#include "api/zookeeper/users_file.h"

#include "base/lines.h"

#include <errno.h>
#include <stdio.h>

enum { LINE_MAX_BYTES = 1 << 20 };

static bool take_line(struct slice line, struct slice user, struct buffer *password)
{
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
    struct lines lines = {.max = LINE_MAX_BYTES};
    uint8_t chunk[4096];
    bool readable = file, valid = true;
    while (readable && valid && !lines.ended && !*lines.error) {
        lines_add(&lines, slice_of(chunk, fread(chunk, 1, sizeof chunk, file)));
        readable = !ferror(file);
        while (readable && valid && lines_next(&lines)) valid = take_line(lines.text, user, password);
    }
    if (!readable)
        snprintf(error, error_size, "cannot read --zookeeper-users-file %s: %s", path, strerror(errno));
    else if (*lines.error)
        snprintf(error, error_size, "line %llu of --zookeeper-users-file %s: %s", lines.number, path,
                 lines.error);
    else if (!valid)
        snprintf(error, error_size, "line %llu of --zookeeper-users-file %s must be NAME:PASSWORD",
                 lines.number, path);
    if (file) fclose(file);
    lines_free(&lines);
    return readable && valid && !*lines.error;
}
