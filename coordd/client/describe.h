/* Operations as the tables of lib/coord describe them, for people: `coordd call`. */
#ifndef COORDD_CLIENT_DESCRIBE_H
#define COORDD_CLIENT_DESCRIBE_H

#include "coord/operation.h"
#include "coordd/client/table.h"

/* Those that are asked for by HTTP, a line each. `like`: only of the same kind, "lock" of "lock.acquire". */
void describe_all(FILE *out, const char *like);
/* "GROUP ID": the names that stand in its path. */
void describe_names(const struct operation *operation, struct buffer *out);
/* What it does, its arguments with what each may be, and what is in its answer. */
void describe_operation(const struct operation *operation, struct buffer *out);

enum { LIST_COLUMNS_MAX = 10 };
struct list_columns {
    struct column columns[LIST_COLUMNS_MAX + 1];
    char titles[LIST_COLUMNS_MAX][32], paths[LIST_COLUMNS_MAX][64];
};
/* How to show the list of that name in its answer. False: the tables know none. */
bool describe_list(const struct operation *operation, const char *list, struct list_columns *list_columns);
/* The list that its answer is a page of; NULL: it is none. */
const char *describe_page(const struct operation *operation);

#endif
