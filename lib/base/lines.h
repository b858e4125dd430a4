/* Splits a text file into lines of UTF-8, however an editor, a shell or a spreadsheet has saved it.
 *
 * The file is UTF-8, or UTF-16 with a byte order mark. A mark at the start of any line is removed, because
 * files get concatenated. Lines end with LF or CRLF, or with CR in a file that has no LF. Invalid UTF-8 is
 * passed on, so that the caller can ignore it in a comment. */
#ifndef COORDD_BASE_LINES_H
#define COORDD_BASE_LINES_H

#include "base/encoding.h"

/* The caller sets `max`, may set the next three fields, and zeroes the rest. */
struct lines {
    size_t max;         /* the most bytes in a line */
    bool structured;    /* In this format, CR is never data, so every CR ends a line. */
    struct slice input; /* The bytes that are not decoded yet. Set them here, or call lines_add. */
    bool ended;         /* No further input follows. */

    struct slice text;         /* the current line without its end, valid until the next call */
    bool terminated;           /* The current line had an end. */
    unsigned long long number; /* of the current line, from 1 */
    char error[96];            /* why the current line cannot be read, or "" */

    enum encoding encoding; /* 0 until the first bytes have arrived */
    bool cr_only, after_cr;
    const char *fault; /* what is wrong after the decoded text, or NULL */
    struct buffer added, decoded;
    size_t start,
        scanned; /* In `decoded`, the next line starts at `start`, and has no end before `scanned`. */
};

/* Copies the next part of the input. An empty part ends the input. */
void lines_add(struct lines *lines, struct slice part);
/* Reads the next line. Returns false after setting `error`, at the end of the input, or if it needs more input. */
bool lines_next(struct lines *lines);
void lines_free(struct lines *lines);

#endif
