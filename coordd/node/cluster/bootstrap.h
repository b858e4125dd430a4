/* The event loop of a node that belongs to no cluster yet. It joins one, or creates one when it is told to. */
#ifndef COORDD_NODE_CLUSTER_BOOTSTRAP_H
#define COORDD_NODE_CLUSTER_BOOTSTRAP_H

#include "coordd/node/node.h"

struct node;

struct bootstrap;
struct restore_origin;

enum start_mode {
    START_JOIN,     /* The data directory is empty, and the node waits for a cluster. */
    START_CREATE,   /* `coordd init` has asked such a node for a new cluster. */
    START_RESTORED, /* The directory holds a restored backup, and the settings name other nodes. */
    START_REPAIR,   /* The data is damaged, and the node asks for a new membership (repair.c). */
    START_ALONE     /* The node has no peer setting, and waits only for its clock to be set. */
};

/* Sets node->cluster.bootstrap. `origin` is needed for START_RESTORED only. Returns false with a message for the
 * operator in `error`. */
bool bootstrap_open(struct node *node, enum start_mode mode, const struct restore_origin *origin, char *error,
                    size_t error_size);
/* Takes the place of node_turn until the node has a cluster. */
bool bootstrap_turn(struct node *node);
void bootstrap_close(struct node *node);

#endif
