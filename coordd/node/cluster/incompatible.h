/* Remembers the members of a cluster whose version cannot link to this node. They send no configuration, so only their
 * greetings show a node without a cluster that it must not start a second one (bootstrap.c, restored.h). */
#ifndef COORDD_NODE_CLUSTER_INCOMPATIBLE_H
#define COORDD_NODE_CLUSTER_INCOMPATIBLE_H

#include "raft/raft.h"

struct incompatible {
    struct raft_config known; /* Only the names are set. */
    /* The latest attempt to link, if `known` has a member: */
    char name[RAFT_NAME_SIZE], why[128];
    uint64_t at_ms;
};

/* Implements `incompatible` of struct peers_settings. The context is the node. */
void incompatible_note(void *context, const char *name, const char *why);

#endif
