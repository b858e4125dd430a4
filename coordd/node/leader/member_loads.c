/* See member_loads.h. */
#include "coordd/node/leader/member_loads.h"

#include "coord/primitive/group/operations/member_load.h"
#include "coord/primitive/group/rows/heartbeats.h"
#include "coordd/node/context.h"

void member_loads_tick(struct node *node)
{
    struct member_loads query;
    if (!discovery_loads_query(node->watches, &node->turn, &query)) return;
    if (node->leader.term)
        member_loads_respond(node, node->identity.node, &query);
    else if (node_open_term(node))
        node_send(node, node->status.leader, WIRE_LOADS_REQUEST, &query);
}

void member_loads_respond(struct node *node, uint64_t from, const struct member_loads *query)
{
    if (!heartbeats_ready(node->heartbeats)) return;
    struct member_loads response =
        member_loads_read(node->heartbeats, node->leases, node->now_ms, query, &node->turn);
    if (from == node->identity.node)
        discovery_loads_receive(node->watches, &node->turn, &response);
    else
        node_send(node, from, WIRE_LOADS, &response);
}
