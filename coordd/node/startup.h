/* The steps that fill in the context of a node, in their order. Those that can fail return false with a message for the operator in `error`. */
#ifndef COORDD_NODE_STARTUP_H
#define COORDD_NODE_STARTUP_H

#include "coordd/node/node.h"
#include "storage/datadir.h"

struct restore_origin;

/* The cluster that an empty node enters, as in struct datadir_settings. */
struct joined_cluster {
    uint64_t id;
    const struct raft_config *members;
};

struct node *startup_new(const struct node_settings *settings);
/* Locks the data directory, and reads the flags that name other nodes. */
bool startup_take_directory(struct node *node, char *error, size_t error_size);
/* Determines the node's ID. A node that waits for a repair gets a new ID and keeps its name. */
bool startup_identify(struct node *node, char *error, size_t error_size);
/* Whether the wall clock can provide the first index of a new cluster. If not, this adds the reason to `why`, which may
 * be NULL. */
bool startup_clock_is_set(struct buffer *why);
/* Opens the log and the state and starts Raft. An empty data directory enters the cluster `joined`, or
 * becomes a new cluster of one if that is NULL. If `origin` is not NULL, a restored backup may leave the node without a
 * cluster for now (cluster/restored.h). In that case node->raft stays NULL, and `origin` describes the backup. */
bool startup_enter(struct node *node, const struct joined_cluster *joined, struct restore_origin *origin,
                   char *error, size_t error_size);
/* Returns false if the data lists other members, but the node has no peer setting. */
bool startup_allows_peers(struct node *node, char *error, size_t error_size);
bool startup_open_peers(struct node *node, char *error, size_t error_size);

#endif
