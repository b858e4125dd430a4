/* The value of --suspend, and the rules for which operations can be suspended. */
#ifndef COORDD_CONFIG_SUSPEND_LIST_H
#define COORDD_CONFIG_SUSPEND_LIST_H

#include "coord/operation_set.h"

/* Adds the operations of a list such as "barrier.*,due" to the set. NULL is an empty list. On failure, returns false
 * with one line for the operator in `error`. */
bool suspend_list_read(const char *list, struct operation_set *set, char *error, size_t error_size);
/* Whether an operation may be suspended although the operator has not given its full name. */
bool suspend_list_may_imply(const struct operation *operation);

#endif
