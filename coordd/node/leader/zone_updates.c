/* A newer tzdata reaches the schedules that stand: the leader looks at some of them each second, and at all
 * 10,000 that there may be in 40. */
#include "coord/level.h"
#include "coord/primitive/schedule/schedule.h"
#include "coordd/node/node_internal.h"

void zone_updates_propose(struct node *node)
{
    enum { PACE_MS = 1000 };
    struct zone_updates *zones = &node->zones;
    struct schedule_zones_args args;
    struct apply apply;
    bool under_way = zones->term == node->leader_term && zones->index > node->applied;
    if (under_way || node->now_ms < zones->after_ms || level_of(node->rows) < operation_schedule_zones->level)
        return;
    zones->after_ms = node->now_ms + PACE_MS;
    zones->term = node->leader_term;
    apply_begin(&apply, node->rows, &node->arena, node->applied, zones->term, entry_time_now_ms(node));
    if (schedule_outdated_zones(&apply, &zones->from, &args))
        zones->index = node_propose(node, operation_schedule_zones, &args, 0, 0);
    arena_reset(&node->arena);
}
