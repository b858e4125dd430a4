/* Reads a text file line by line, and converts it to UTF-8. The file may be UTF-8 or UTF-16, with or without
 * a byte order mark, and its lines may end with LF, CRLF or CR. */
#ifndef COORDD_CLIENT_LINES_H
#define COORDD_CLIENT_LINES_H

#include "base/buffer.h"

#include <stdio.h>

struct lines {
    FILE *file;
    enum { LINES_UTF8, LINES_UTF16_LE, LINES_UTF16_BE } encoding;
    bool after_cr;
    unsigned long long number; /* of the current line, from 1 */
    struct buffer text;        /* the current line without its end; the caller frees it */
    const char *error;         /* why the current line cannot be read, or NULL */
};

/* Starts at the byte `offset` of a file that supports seeking. */
struct lines lines_open(FILE *file, long offset);
/* Reads a line of at most `max` bytes. Returns false at the end of the file, or after setting `error`. */
bool lines_next(struct lines *lines, size_t max);

#endif
