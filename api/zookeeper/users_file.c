/* See users_file.h. */
#include "api/zookeeper/users_file.h"

#include "base/lines.h"
#include "coord/codec/time_text.h"

#include <errno.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>

enum { LINE_MAX_BYTES = 1 << 20 };

static bool is_blank_or_comment(struct slice line)
{
    while (line.size && (line.data[0] == ' ' || line.data[0] == '\t')) line = slice_skip(line, 1);
    return !text_trim(line).size || line.data[0] == '#';
}

static const char *find(const json_t *passwords, struct slice name)
{
    char *key = strndup((const char *)name.data, name.size);
    const json_t *password = key && strlen(key) == name.size ? json_object_get(passwords, key) : NULL;
    free(key);
    return json_string_value(password);
}

/* Returns what is wrong with the line, or NULL. The message never quotes the line, which has a secret. White space
 * is rejected instead of removed, because removing it would change a password that may be in use. */
static const char *add_line(json_t *passwords, struct slice line)
{
    if (is_blank_or_comment(line)) return NULL;
    if (memchr(line.data, 0, line.size)) return "the line contains a NUL byte; save the file as UTF-8";
    struct slice password = line, name = slice_take_until(&password, ':');
    if (!name.size || !password.size) return "the line must be NAME:PASSWORD";
    if (text_trim(name).size != name.size) return "the name begins or ends with white space; remove it";
    if (text_trim(password).size != password.size)
        return "the password begins or ends with white space; remove it, or choose a different password";
    const char *earlier = find(passwords, name);
    if (earlier && !slice_is(password, earlier))
        return "an earlier line has a different password for this user; remove one of the lines";
    char *key = strndup((const char *)name.data, name.size);
    json_object_set_new_nocheck(passwords, key,
                                json_stringn_nocheck((const char *)password.data, password.size));
    free(key);
    return NULL;
}

bool zk_users_read(struct zk_users *users, const char *path, char *error, size_t error_size)
{
    FILE *file = fopen(path, "re");
    struct lines lines = {.max = LINE_MAX_BYTES};
    json_t *passwords = json_object();
    uint8_t chunk[4096];
    const char *fault = NULL;
    bool readable = file;
    while (readable && !fault && !lines.ended) {
        lines_add(&lines, slice_of(chunk, fread(chunk, 1, sizeof chunk, file)));
        readable = !ferror(file);
        while (readable && !fault && lines_next(&lines)) fault = add_line(passwords, lines.text);
        if (*lines.error) fault = lines.error;
    }
    bool valid = readable && !fault;
    if (!readable)
        snprintf(error, error_size, "cannot read --zookeeper-users-file %s: %s", path, strerror(errno));
    else if (fault)
        snprintf(error, error_size, "line %llu of --zookeeper-users-file %s: %s", lines.number, path, fault);
    if (file) fclose(file);
    lines_free(&lines);
    json_decref(valid ? users->passwords : passwords);
    if (valid) users->passwords = passwords;
    return valid;
}

const char *zk_users_password(const struct zk_users *users, struct slice name)
{
    return find(users->passwords, name);
}
