/* Reads the JSON Lines that `coordd export` writes:
 *
 *     {"coordd_export":1,"revision":913}
 *     {"key":"a","value":{"base64":"/w=="}}
 *     {"key":"b","value":"2","lease":"L700000","expires_in_ms":5000}
 *     {"exported_keys":2}
 *
 * The first and the last line are optional, but each requires the other. A file may have several exports.
 *
 * It also reads the array that `consul kv export` writes. Its items have `flags`, and a `value` in base64. */
#ifndef COORDD_CLI_KEY_FILE_H
#define COORDD_CLI_KEY_FILE_H

#include "base/arena.h"
#include "base/lines.h"

#include <stdio.h>

enum { KEY_FILE_FORMAT = 1 };

struct key_line {
    struct slice key, value;
    struct slice key_json, value_json; /* as they are written in the file */
    bool expires;                      /* The key had a lease. */
    uint64_t expires_in_ms;            /* 0 if the time is unknown */
};

struct key_file {
    FILE *source;
    struct lines lines;
    unsigned long long number; /* the line of the current key or of the error; 0 in an empty file */
    struct buffer array;       /* the whole input, if it is an array */
    struct slice items;        /* the items of `array` that have not been read */
    size_t counted;            /* `number` includes the line breaks in this many bytes of `array`. */
    struct arena arena;
    bool has_content, in_export;
    unsigned long long keys; /* in the current export */
    char error[320];         /* what is wrong at the current line, or "" */
};

/* Starts at the byte `offset` of a file that supports seeking. */
struct key_file key_file_open(FILE *source, long offset);
/* Reads the next key, which is valid until the next call. Returns false at the end of the file, or after
 * setting `error`. */
bool key_file_next(struct key_file *file, struct key_line *line);
void key_file_free(struct key_file *file);

#endif
