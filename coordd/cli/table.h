/* Prints JSON values as human-readable tables. */
#ifndef COORDD_CLI_TABLE_H
#define COORDD_CLI_TABLE_H

#include "base/buffer.h"

#include <stdio.h>

struct json_t; /* jansson's JSON value */

enum column_kind {
    COLUMN_TEXT,
    COLUMN_EXCERPT, /* text that is shortened if it is long */
    COLUMN_LINES,   /* text whose further lines follow below the row */
    COLUMN_NUMBER,  /* right-aligned */
    COLUMN_BYTES,   /* shown as "1.5 MiB" */
    COLUMN_DURATION /* milliseconds, shown as "1h 5m" */
};

struct column {
    const char *title; /* NULL ends an array of columns */
    const char *path;  /* path of the value in a row, such as "holders.0.owner" */
    enum column_kind kind;
};

void table_write(FILE *out, const struct column *columns, const struct json_t *rows);

struct table_layout {
    int widths[16];
    bool has_heading;
};

/* Prints the next rows of a table. `layout` starts zeroed. A column widens if these rows need more space. */
void table_write_part(FILE *out, const struct column *columns, const struct json_t *rows,
                      struct table_layout *layout);
/* Returns the value at a dotted path, or NULL if there is none. */
struct json_t *table_value(const struct json_t *row, const char *path);
/* Appends a user-supplied string with its control characters escaped, so that it cannot control a
 * terminal. */
void table_add_text(struct buffer *out, const char *text);
/* Like table_add_text, but the text keeps its lines. Those after the first are marked, so that they cannot pass for
 * other output. */
void table_add_lines(struct buffer *out, const char *text);
/* Returns the kind of column for a text field with this name. */
enum column_kind table_text_kind(struct slice name);
/* Prints one line for each non-empty field of an object, such as "leader.token 5". Its lists of objects
 * follow as tables. The `columns` callback returns the columns for a list, or NULL to print the list as
 * JSON. */
void table_write_object(FILE *out, const struct json_t *object,
                        const struct column *(*columns)(void *context, const char *list), void *context);
/* Prints a value and a line break. A string is printed verbatim, null as nothing, and anything else as
 * JSON. */
void table_write_value(FILE *out, const struct json_t *value);
/* Prints each element of an array as one line of JSON. */
void table_write_json(FILE *out, const struct json_t *rows);
/* Prints valid JSON text as one line that is safe for a terminal. Numbers keep all their digits. */
void table_write_json_text(FILE *out, struct slice text);
/* Prints compact JSON that is safe for a terminal, without a line break. Prints nothing for NULL. */
void table_print_json(FILE *out, const struct json_t *value);

#endif
