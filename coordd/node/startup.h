/* The part of startup that bootstrap.c needs. node_open and node_close are declared in node.h. */
#ifndef COORDD_NODE_STARTUP_H
#define COORDD_NODE_STARTUP_H

#include "storage/datadir.h"

struct node;

/* Opens the log and the state and starts Raft. `bootstrap` describes the cluster that an empty data directory
 * enters, or is NULL. A restored backup may leave the node without a cluster for now (cluster/restored.h).
 * Returns false with a message for the operator in `error`. */
bool node_enter(struct node *node, const struct datadir_bootstrap *bootstrap, char *error, size_t error_size);

#endif
