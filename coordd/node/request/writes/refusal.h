/* The reasons for which the Raft leader does not propose a client's command. They apply in the same order to the commands of
 * all nodes. */
#ifndef COORDD_NODE_REQUEST_WRITES_REFUSAL_H
#define COORDD_NODE_REQUEST_WRITES_REFUSAL_H

#include "coord/operation.h"

struct node;

/* Returns OUTCOME_OPERATION_SUSPENDED, OUTCOME_STORAGE_FULL, OUTCOME_OVERLOADED for the resource `leases`, or OUTCOME_OK.
 * With OUTCOME_STORAGE_FULL, *shortage describes the cause. */
enum outcome refusal_of_leader(struct node *node, const struct operation *operation, const void *args,
                               const char **shortage);

#endif
