/* The event loop of a node that belongs to no cluster yet. It bootstraps a new cluster or joins one. */
#ifndef COORDD_NODE_CLUSTER_BOOTSTRAP_H
#define COORDD_NODE_CLUSTER_BOOTSTRAP_H

#include "coordd/node/node.h"

struct node;

struct bootstrap;
struct restore_origin;

bool bootstrap_wanted(const struct node_settings *settings);
/* Sets node->cluster.bootstrap. `origin` is NULL for an empty data directory, and describes a restored one
 * otherwise (restored.h). Returns false with a message for the operator in `error`. */
bool bootstrap_open(struct node *node, const struct restore_origin *origin, char *error, size_t error_size);
/* Takes the place of node_turn until the node has a cluster. */
bool bootstrap_turn(struct node *node);
void bootstrap_close(struct node *node);

#endif
