#include "coordd/crash/line.h"

#include "base/crc32c.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <unistd.h>

enum { TRAILER_SIZE = sizeof "format=1 sum=12345678" - 1, READ_BYTES = 4096, FILE_BYTES_MAX = 16 << 20 };

static void format_trailer(struct slice body, char trailer[TRAILER_SIZE + 1])
{
    snprintf(trailer, TRAILER_SIZE + 1, "format=1 sum=%08x", crc32c(0, body.data, body.size));
}

static const char *make_plain(char *text)
{
    for (char *at = text; *at; at++)
        if (*at < ' ' || *at > '~' || *at == '"' || *at == '\\') *at = '?';
    return text;
}

void line_format(const struct line_field *fields, void *data, struct buffer *out)
{
    size_t start = out->size;
    char trailer[TRAILER_SIZE + 1];
    for (const struct line_field *field = fields; field->name; field++) {
        void *value = (char *)data + field->offset;
        if (field->text_size && *(char *)value)
            buffer_printf(out, "%s=\"%s\" ", field->name, make_plain(value));
        if (!field->text_size && *(uint64_t *)value)
            buffer_printf(out, "%s=%llu ", field->name, (unsigned long long)*(uint64_t *)value);
    }
    format_trailer(slice_skip(buffer_slice(out), start), trailer);
    buffer_printf(out, "%s\n", trailer);
}

static void set_field(const struct line_field *field, void *data, struct slice text)
{
    void *value = (char *)data + field->offset;
    if (field->text_size) {
        snprintf(value, field->text_size, "%.*s", SLICE_ARGS(text));
        make_plain(value);
    } else {
        *(uint64_t *)value = slice_take_number(&text, 20);
    }
}

bool line_parse(const struct line_field *fields, void *data, struct slice line)
{
    char trailer[TRAILER_SIZE + 1];
    while (line.size && line.data[line.size - 1] <= ' ') line.size--;
    if (line.size < TRAILER_SIZE) return false;
    struct slice body = slice_of(line.data, line.size - TRAILER_SIZE);
    format_trailer(body, trailer);
    if (!slice_is(slice_skip(line, body.size), trailer)) return false;
    while (body.size) {
        struct slice name = slice_take_until(&body, '=');
        char end = slice_take_any(&body, "\"") ? '"' : ' ';
        struct slice text = slice_take_until(&body, end);
        slice_take_any(&body, " ");
        for (const struct line_field *field = fields; field->name; field++)
            if (slice_is(name, field->name)) set_field(field, data, text);
    }
    return true;
}

static int open_in(const char *directory, const char *name, int flags)
{
    char path[PATH_MAX];
    if (!directory) return open(name, flags | O_CLOEXEC, 0600);
    snprintf(path, sizeof path, "%s/%s", directory, name);
    return open(path, flags | O_CLOEXEC | O_NOFOLLOW, 0600);
}

bool line_store(const char *directory, const char *name, int flags, struct slice lines)
{
    int file = open_in(directory, name, O_WRONLY | O_CREAT | flags);
    if (file < 0) return false;
    bool written = write(file, lines.data, lines.size) == (ssize_t)lines.size;
    return close(file) == 0 && written;
}

bool line_load(const char *directory, const char *name, struct buffer *lines)
{
    int file = !directory && strcmp(name, "-") == 0 ? dup(STDIN_FILENO) : open_in(directory, name, O_RDONLY);
    if (file < 0) return false;
    ssize_t size = 1;
    while (size > 0 && lines->size <= FILE_BYTES_MAX) {
        size = read(file, buffer_reserve(lines, READ_BYTES), READ_BYTES);
        if (size > 0) lines->size += (size_t)size;
    }
    int error = size > 0 ? EFBIG : errno;
    close(file);
    errno = error;
    return size == 0;
}
