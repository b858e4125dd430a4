/* The one way in which a command enters the log. */
#ifndef COORDD_NODE_PROPOSE_H
#define COORDD_NODE_PROPOSE_H

#include "coord/operation.h"

struct node;

/* Appends a command to the leader's log and returns its index. Returns 0 if this node cannot append, or if
 * the command is suspended. */
uint64_t node_propose(struct node *node, const struct operation *operation, const void *args, uint64_t origin,
                      uint64_t request);

#endif
