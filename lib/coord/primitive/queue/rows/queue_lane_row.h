/* The rows of lanes. queue_lane.h explains what a lane is. */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_LANE_ROW_H
#define COORDD_COORD_PRIMITIVE_QUEUE_LANE_ROW_H

#include "coord/primitive/queue/queue.h"

struct lane {
    /* `unclaimed` counts the `held` slots whose tasks are not dispatched yet. */
    uint64_t held, unclaimed, waiting;
    uint64_t blockers; /* The tasks (blocks_key) and former workers that let no task pass. */
    uint64_t rate_us, timer_ms;
    bool deferred; /* Deferred work will check the lane again. */
};
enum lane_kind { LANE_GROUP = 'g', LANE_KEY = 'k' };

extern const struct record lane_record;

struct key lane_key(struct slice queue, enum lane_kind kind, struct slice name);
/* Returns the prefix of the KEY_LANE_TASK rows of a lane. */
struct key lane_waiting_key(struct slice queue, enum lane_kind kind, struct slice name);

#endif
