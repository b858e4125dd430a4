/* See observations.h. */
#include "coordd/node/leader/observations.h"

#include "coord/primitive/group/rows/heartbeats.h"
#include "coord/primitive/group/transitions/heartbeats_due.h"
#include "coord/primitive/group/transitions/heartbeats_follow.h"
#include "coordd/node/context.h"
#include "coordd/node/leader/expiry.h"
#include "coordd/node/propose.h"

enum { LOAD_BATCH = 512 /* The number of group members that a new leader loads per turn. */ };

static void propose_observations(struct node *node)
{
    struct observations *observations = &node->leader.observations;
    size_t limit = expiry_entry_work(node) / EXPIRY_ATTACHMENT_WORK;
    struct observe_item *items = arena_alloc(&node->turn, limit * sizeof *items);
    size_t count = heartbeats_due(node->heartbeats, observations->by_ms, items, limit);
    observations->round = 0;
    if (!count) return;
    struct group_observe_args args = {node->leader.term, {items, count}};
    uint64_t index = node_propose(node, operation_group_observe, &args, 0, 0);
    if (index) {
        observations->index = index;
        observations->after_ms = node->now_ms + EXPIRY_PACE_MS;
    } else {
        heartbeats_not_proposed(node->heartbeats, items, count);
        observations->after_ms = node->now_ms + node->settings.heartbeat_ms;
    }
}

uint64_t observations_next_ms(struct node *node)
{
    const struct observations *observations = &node->leader.observations;
    if (!heartbeats_ready(node->heartbeats)) return 0;
    if (observations->round) return observations->confirmed ? 0 : UINT64_MAX;
    if (observations->index > node->apply.index) return UINT64_MAX;
    uint64_t next_ms = heartbeats_next_ms(node->heartbeats);
    return next_ms > observations->after_ms ? next_ms : observations->after_ms;
}

void observations_tick(struct node *node)
{
    struct observations *observations = &node->leader.observations;
    bool loaded =
        heartbeats_load(node->heartbeats, node->leases, node->rows, &node->arena, node->now_ms, LOAD_BATCH);
    arena_reset(&node->arena);
    if (!loaded || observations_next_ms(node) > node->now_ms) return;
    if (observations->round) {
        propose_observations(node);
        return;
    }
    observations->by_ms = node->now_ms;
    observations->round = raft_read(node->raft);
    observations->confirmed = false;
}

void observations_round_confirmed(struct node *node, uint64_t round)
{
    struct observations *observations = &node->leader.observations;
    if (observations->round && round >= observations->round) observations->confirmed = true;
}

void observations_reset(struct node *node)
{
    node->leader.observations = (struct observations){0};
}
