/* Stores a struct as one readable line: `index=7 cause="SIGSEGV" format=1 sum=1a2b3c4d`. Fields that are 0 or
 * empty are omitted, and unknown fields are ignored. A signal handler may call line_format and line_store. */
#ifndef COORDD_CRASH_LINE_H
#define COORDD_CRASH_LINE_H

#include "base/buffer.h"

enum { LINE_SIZE = 2048 };

/* A table of fields ends with a NULL name. The struct's longest line must fit into LINE_SIZE. */
struct line_field {
    const char *name;
    size_t offset, text_size; /* A text_size of 0 means a uint64_t. */
};
#define LINE_NUMBER(type, field)                                                                             \
    {                                                                                                        \
#field, offsetof(struct type, field), 0                                                              \
    }
#define LINE_TEXT(type, field)                                                                               \
    {                                                                                                        \
#field, offsetof(struct type, field), sizeof((struct type *)0)->field                                \
    }

/* Appends the line and a line feed. It first replaces the characters in `data` that would need an escape. */
void line_format(const struct line_field *fields, void *data, struct buffer *out);
/* `data` must be zeroed. Returns false if the line is damaged or has a different format. */
bool line_parse(const struct line_field *fields, void *data, struct slice line);
/* Writes to DIRECTORY/NAME, which is created and opened with the additional `flags`. */
bool line_store(const char *directory, const char *name, int flags, struct slice lines);
/* Reads a file of up to 16 MiB. If `directory` is NULL, "-" is standard input. Sets errno on failure. */
bool line_load(const char *directory, const char *name, struct buffer *lines);

#endif
