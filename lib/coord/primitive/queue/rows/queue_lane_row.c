#include "coord/primitive/queue/rows/queue_lane_row.h"

static const struct field lane_fields[] = {
    FIELD(1, UINT, lane, held, "held"),
    FIELD(2, UINT, lane, unclaimed, "unclaimed"),
    FIELD(3, UINT, lane, waiting, "waiting"),
    FIELD(4, UINT, lane, rate_us, "rate_us"),
    FIELD(5, UINT, lane, timer_ms, "timer_ms"),
    FIELD(6, BOOL, lane, deferred, "deferred"),
    FIELD(7, UINT, lane, blockers, "blockers", .level = FORMER_LEVEL),
};
const struct record lane_record = RECORD("lane_row", lane, lane_fields);

struct key lane_key(struct slice queue, enum lane_kind kind, struct slice name)
{
    struct key key = key_named(KEY_LANE, queue);
    key_byte(&key, (uint8_t)kind);
    key_bytes(&key, name);
    return key;
}

struct key lane_waiting_key(struct slice queue, enum lane_kind kind, struct slice name)
{
    struct key key = key_named(KEY_LANE_TASK, queue);
    key_byte(&key, (uint8_t)kind);
    key_name(&key, name);
    return key;
}
