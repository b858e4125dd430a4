/* Generates the help text and the table columns of `coordd call` from the operation tables of lib/coord. */
#ifndef COORDD_CLI_DESCRIBE_H
#define COORDD_CLI_DESCRIBE_H

#include "coord/operation.h"
#include "coordd/cli/table.h"

/* Prints one line for each operation that has an HTTP path. If `like` is not empty, only operations with
 * the same prefix are printed: "lock" or "lock.acquire" selects all of lock.*. */
void describe_all(FILE *out, const char *like);
/* Appends the names of the operation's path parameters, such as "GROUP ID". */
void describe_names(const struct operation *operation, struct buffer *out);
/* Appends the help for an operation: its purpose, its arguments with their limits, and its response
 * fields. */
void describe_operation(const struct operation *operation, struct buffer *out);

/* The table of `coordd tasks`, and whether an operation's list `tasks` is printed as that table. */
extern const struct column task_columns[];
bool describe_lists_tasks(const struct operation *operation);

enum { LIST_COLUMNS_MAX = 10 };
struct list_columns {
    struct column columns[LIST_COLUMNS_MAX + 1];
    char titles[LIST_COLUMNS_MAX][32], paths[LIST_COLUMNS_MAX][64];
};
/* Chooses the table columns for the named list in the response. Returns false if there is no such list. */
bool describe_list(const struct operation *operation, const char *list, struct list_columns *list_columns);
/* Returns the name of the list that a paginated response holds, or NULL if the operation is not paginated. */
const char *describe_page(const struct operation *operation);

#endif
