/* Carries the loads of group members from the leader to the discovery streams of each node. A load is only a hint, so
 * the leader responds without a read round. */
#ifndef COORDD_NODE_LEADER_MEMBER_LOADS_H
#define COORDD_NODE_LEADER_MEMBER_LOADS_H

#include "coordd/watch/discovery_loads.h"

struct node;

/* Sends at most one query. */
void member_loads_tick(struct node *node);
void member_loads_respond(struct node *node, uint64_t from, const struct member_loads *query);

#endif
