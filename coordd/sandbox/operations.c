/* See operations.h. api/guide/testing.md describes the operations for users. */
#include "coordd/sandbox/operations.h"

#define OWNER(flags_)                                                                                        \
    FIELD(1, TEXT, sandbox_args, owner, "owner", .flags = (flags_), .max = SANDBOX_OWNER_MAX)
#define DURATION(name_)                                                                                      \
    FIELD(2, DURATION, sandbox_args, duration_ms, name_, .flags = FIELD_REQUIRED, .max = SANDBOX_SKIP_MAX_MS)

enum { DRAIN_QUEUES_MAX = 1000 };

static const struct field reset_fields[] = {
    OWNER(0),
    FIELD(2, TIME, sandbox_args, time_ms, "time", .flags = FIELD_WALL_TIME, .min = 1),
};
static const struct field reserve_fields[] = {OWNER(FIELD_REQUIRED), DURATION("for")};
static const struct field advance_fields[] = {OWNER(0), DURATION("by")};
static const struct field outage_fields[] = {OWNER(0), DURATION("for")};
static const struct field drain_fields[] = {
    OWNER(0),
    FIELD(2, TEXTS, sandbox_args, queues, "queues", .flags = FIELD_REQUIRED, .max = DRAIN_QUEUES_MAX),
};
static const struct field drained_fields[] = {
    FIELD(1, TIME, sandbox_result, time_ms, "time", .flags = FIELD_WALL_TIME),
    FIELD(2, BOOL, sandbox_result, empty, "empty"),
    FIELD(3, BOOL, sandbox_result, advanced, "advanced"),
};
static const struct field result_fields[] = {
    FIELD(1, TIME, sandbox_result, time_ms, "time", .flags = FIELD_WALL_TIME),
};

static const struct record reset_record = RECORD("sandbox_reset", sandbox_args, reset_fields);
static const struct record reserve_record = RECORD("sandbox_reserve", sandbox_args, reserve_fields);
static const struct record advance_record = RECORD("sandbox_advance", sandbox_args, advance_fields);
static const struct record outage_record = RECORD("sandbox_outage", sandbox_args, outage_fields);
static const struct record drain_record = RECORD("sandbox_drain", sandbox_args, drain_fields);
static const struct record drained_record = RECORD("sandbox_drained", sandbox_result, drained_fields);
static const struct record result_record = RECORD("sandbox_result", sandbox_result, result_fields);

/* Their kind exempts them from the clients' limits, and reports when their client disconnects. */
#define OPERATION(action, result_, plain_)                                                                   \
    {                                                                                                        \
        .name = "sandbox." #action, .method = "POST", .path = "/v1/sandbox/" #action,                        \
        .kind = OPERATION_CLUSTER, .flags = OPERATION_SANDBOX, .may = MAY_ANYBODY, .args = &action##_record, \
        .result = &(result_), .plain = (plain_), .outcomes = "ok sandbox_in_use"                             \
    }

static const struct operation operations[] = {
    [SANDBOX_RESET] = OPERATION(reset, result_record, "time"),
    [SANDBOX_RESERVE] = OPERATION(reserve, result_record, "time"),
    [SANDBOX_ADVANCE] = OPERATION(advance, result_record, "time"),
    [SANDBOX_OUTAGE] = OPERATION(outage, result_record, "time"),
    [SANDBOX_DRAIN] = OPERATION(drain, drained_record, "empty"),
};

const struct primitive sandbox_primitive = {
    .name = "sandbox", .operations = operations, .operation_count = sizeof operations / sizeof *operations};
