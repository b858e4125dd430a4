/* Remembers the latest member of a cluster that could not link to this node, because the versions or credentials differ. It
 * sends no configuration, so only its greetings show a node without a cluster that it must not start a second one (bootstrap.c, restored.h). */
#ifndef COORDD_NODE_CLUSTER_INCOMPATIBLE_H
#define COORDD_NODE_CLUSTER_INCOMPATIBLE_H

#include "raft/raft.h"

struct node;

struct incompatible {
    char name[RAFT_NAME_SIZE], why[128];
    uint64_t until_ms; /* The member counts as connected until then, because it keeps dialing. */
};

/* Implements `incompatible` of struct peers_settings. The context is the node. */
void incompatible_note(void *context, const char *name, const char *why);
/* Returns NULL unless such a member has just tried to link. */
const struct incompatible *incompatible_member(const struct node *node);

#endif
