/* Describes how each type of object is listed, for the commands in lists.c and for `coordd top`. */
#ifndef COORDD_CLI_LISTS_H
#define COORDD_CLI_LISTS_H

#include "coordd/cli/table.h"

#include <jansson.h>

struct list {
    const char *title;  /* such as "locks" */
    const char *prefix; /* path prefix of these objects */
    const char *order;  /* numeric field by which `top` sorts, in descending order */
    /* The paths of two numeric fields. An object is listed only if at least one of them is nonzero. If
     * in_use is NULL, all objects are listed. */
    const char *in_use;
    const char *or_in_use;
    const struct column *columns;
};

extern const struct list listed_locks, listed_elections, listed_queues, listed_groups;

/* Removes the rows of objects that are not in use. */
void list_remove_unused(const struct list *list, json_t *rows);

#endif
