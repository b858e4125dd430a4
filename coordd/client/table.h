/* JSON objects as a table for people. */
#ifndef COORDD_CLIENT_TABLE_H
#define COORDD_CLIENT_TABLE_H

#include "base/buffer.h"

#include <stdio.h>

struct json_t; /* of jansson */

enum column_kind {
    COLUMN_TEXT,
    COLUMN_NUMBER,  /* to the right */
    COLUMN_DURATION /* of milliseconds: "1h 5m" */
};

struct column {
    const char *title; /* NULL: behind the last one */
    const char *path;  /* "holders.0.owner" */
    enum column_kind kind;
};

void table_write(FILE *out, const struct column *columns, const struct json_t *rows);
/* What stands there; NULL: nothing. */
struct json_t *table_value(const struct json_t *row, const char *path);
/* A text of users, which cannot do anything to a terminal. */
void table_add_text(struct buffer *out, const char *text);
void table_add_duration(struct buffer *out, uint64_t ms);
/* The members of an object that say something, a line each: "leader.token  5". Its lists of objects are
 * tables behind them, whose columns `columns` gives; NULL: it knows none. */
void table_write_object(FILE *out, const struct json_t *object,
                        const struct column *(*columns)(void *context, const char *list), void *context);
/* A text as it is, anything else as JSON; nothing for null. */
void table_write_value(FILE *out, const struct json_t *value);
/* The objects of an array, one a line. */
void table_write_json(FILE *out, const struct json_t *rows);
/* Prints compact JSON that is safe for a terminal, without a line break. Prints nothing for NULL. */
void table_print_json(FILE *out, const struct json_t *value);

#endif
