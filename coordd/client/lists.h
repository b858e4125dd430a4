/* What there is of each kind: for the commands of lists.c, and for `top`. */
#ifndef COORDD_CLIENT_LISTS_H
#define COORDD_CLIENT_LISTS_H

#include "coordd/client/table.h"

#include <jansson.h>

struct list {
    const char *title;  /* "locks" */
    const char *prefix; /* of the paths of such objects */
    const char *order;  /* a number: those with the largest come first in `top` */
    const char *in_use; /* paths of numbers or objects: one of them is there, or the object is not listed */
    const char *or_in_use;
    const struct column *columns;
};

extern const struct list listed_locks, listed_elections, listed_queues, listed_groups;

/* Takes out what is not in use. */
void list_remove_unused(const struct list *list, json_t *rows);

#endif
