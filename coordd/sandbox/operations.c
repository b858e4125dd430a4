/* See operations.h. api/guide/testing.md describes the operations for users. */
#include "coordd/sandbox/operations.h"

#define OWNER(flags_)                                                                                        \
    FIELD(1, TEXT, sandbox_args, owner, "owner", .flags = (flags_), .max = SANDBOX_OWNER_MAX)
#define DURATION(name_)                                                                                      \
    FIELD(2, DURATION, sandbox_args, duration_ms, name_, .flags = FIELD_REQUIRED, .max = SANDBOX_SKIP_MAX_MS)

static const struct field reset_fields[] = {OWNER(0)};
static const struct field reserve_fields[] = {OWNER(FIELD_REQUIRED), DURATION("for")};
static const struct field advance_fields[] = {OWNER(0), DURATION("by")};
static const struct field outage_fields[] = {OWNER(0), DURATION("for")};
static const struct field result_fields[] = {
    FIELD(1, TIME, sandbox_result, time_ms, "time", .flags = FIELD_WALL_TIME),
};

static const struct record reset_record = RECORD("sandbox_reset", sandbox_args, reset_fields);
static const struct record reserve_record = RECORD("sandbox_reserve", sandbox_args, reserve_fields);
static const struct record advance_record = RECORD("sandbox_advance", sandbox_args, advance_fields);
static const struct record outage_record = RECORD("sandbox_outage", sandbox_args, outage_fields);
static const struct record result_record = RECORD("sandbox_result", sandbox_result, result_fields);

/* Their kind exempts them from the clients' limits, and reports when their client disconnects. */
#define OPERATION(action)                                                                                    \
    {                                                                                                        \
        .name = "sandbox." #action, .method = "POST", .path = "/v1/sandbox/" #action,                        \
        .kind = OPERATION_CLUSTER, .flags = OPERATION_SANDBOX, .may = MAY_ANYBODY, .args = &action##_record, \
        .result = &result_record, .plain = "time", .outcomes = "ok sandbox_in_use"                           \
    }

static const struct operation operations[] = {
    [SANDBOX_RESET] = OPERATION(reset),
    [SANDBOX_RESERVE] = OPERATION(reserve),
    [SANDBOX_ADVANCE] = OPERATION(advance),
    [SANDBOX_OUTAGE] = OPERATION(outage),
};

const struct primitive sandbox_primitive = {
    .name = "sandbox", .operations = operations, .operation_count = sizeof operations / sizeof *operations};
