/* The links between all members. Each node measures its own, and reports them to the others (reports.h). The API,
 * the metrics, the quorum checks and the placement of the leader all use these reports. */
#ifndef COORDD_NODE_CLUSTER_LINKS_H
#define COORDD_NODE_CLUSTER_LINKS_H

#include "coord/primitive/cluster.h"

struct node;

/* Returns the struct cluster_link items of a member, which are valid for this turn. The list is empty if the
 * member is disconnected or reports none. */
struct list links_of(struct node *node, uint64_t id);
/* Returns a number that changes when this node's report is urgent: a link has come, gone or become slow, or the shutdown has begun. */
uint64_t links_fingerprint(const struct node *node);
void links_send(struct node *node, uint64_t to);

#endif
