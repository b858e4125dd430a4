/* A set of operations, and the search for them in a request. */
#ifndef COORDD_COORD_OPERATION_SET_H
#define COORDD_COORD_OPERATION_SET_H

#include "coord/operation.h"

enum { OPERATION_SET_MAX = 512 }; /* This exceeds the number of all operations. */

/* A struct of zeroes is empty. The items are in the order in which they were added. */
struct operation_set {
    size_t count;
    const struct operation *items[OPERATION_SET_MAX];
};

void operation_set_add(struct operation_set *set, const struct operation *operation);
bool operation_set_has(const struct operation_set *set, const struct operation *operation);
/* Returns the first item of the set that the request is or contains at any depth, or NULL. */
const struct operation *operation_set_find(const struct operation_set *set, const struct operation *operation,
                                           const void *args);
/* Returns the names, separated by commas. The text ends with a NUL. */
const char *operation_set_names(const struct operation_set *set, struct arena *arena);

#endif
