/* Observes this process and its links for the diagnosis, and records their incidents in the journal. */
#ifndef COORDD_NODE_CLUSTER_SELF_WATCH_H
#define COORDD_NODE_CLUSTER_SELF_WATCH_H

#include "coord/primitive/diagnosis/link_quality.h"
#include "raft/raft.h"

struct node;

/* An incident waits here until the node can write. A struct of zeroes is ready for use. */
struct self_watch {
    const char *crashed; /* How the previous process crashed, or NULL. */
    uint64_t turn_ms, pause_ms;
    struct link_quality links[RAFT_MEMBERS_MAX];
    bool reconnected[RAFT_MEMBERS_MAX];
};

void self_watch_turn(struct node *node);
/* Call this once a second, with this node's own view. It adds the symptoms of the links to `report`. */
void self_watch_tick(struct node *node, const struct cluster_view *view, struct symptom_report *report);

#endif
