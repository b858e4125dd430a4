#include "coord/primitive/lock/contract/lock_events.h"

static const struct field acquired_fields[] = {
    FIELD(1, UINT, lock_held_event, token, "token", .about = "Fencing token of the hold."),
    FIELD(2, TEXT, lock_held_event, owner, "owner", .about = "Owner label of the request."),
    FIELD(3, CHOICE, lock_held_event, mode, "mode", .choices = lock_mode_choices,
          .about = "Mode of the hold."),
    FIELD(4, UINT, lock_held_event, permits, "permits", .about = "Number of permits that the hold has."),
    FIELD(5, LEASE, lock_held_event, lease, "lease", .about = "Lease that the hold is attached to."),
    FIELD(6, UINT, lock_held_event, waited_ms, "waited_ms",
          .about = "Milliseconds that the request waited in the queue."),
    FIELD(7, UINT, lock_held_event, replaces, "replaces", .flags = FIELD_NULL,
          .about = "Previous fencing token of the hold if this grant is an upgrade; otherwise null."),
};
static const struct record acquired_record = RECORD("lock_acquired", lock_held_event, acquired_fields);

static const struct field changed_fields[] = {
    FIELD(1, UINT, lock_held_event, token, "token", .about = "Fencing token of the hold."),
    FIELD(2, TEXT, lock_held_event, owner, "owner", .about = "Owner label of the request."),
    FIELD(3, CHOICE, lock_held_event, mode, "mode", .choices = lock_mode_choices,
          .about = "Mode of the hold."),
    FIELD(4, UINT, lock_held_event, permits, "permits", .about = "Number of permits that the hold has."),
    FIELD(8, UINT, lock_held_event, count, "count",
          .about = "Hold count, which exceeds 1 after reentrant acquisitions."),
};
static const struct record changed_record = RECORD("lock_changed", lock_held_event, changed_fields);

static const struct field ended_fields[] = {
    FIELD(1, UINT, lock_ended_event, token, "token", .about = "Fencing token of the hold."),
    FIELD(2, TEXT, lock_ended_event, owner, "owner", .about = "Owner label of the request."),
    FIELD(3, LEASE, lock_ended_event, lease, "lease", .about = "Lease that the hold was attached to."),
    FIELD(4, UINT, lock_ended_event, held_ms, "held_ms", .about = "Milliseconds that the hold lasted."),
    FIELD(5, TEXT, lock_ended_event, detail, "detail", .flags = FIELD_NULL,
          .about = "Reason that the operator gave for breaking the lock; otherwise null."),
    FIELD(6, UINT, lock_ended_event, delay_ms, "delay_ms",
          .about = "Length of the lock delay that begins now, in milliseconds, or 0 if there is none."),
};
static const struct record ended_record = RECORD("lock_ended", lock_ended_event, ended_fields);

static const struct field nothing_fields[] = {
    FIELD(1, UINT, lock_held_event, token, "token",
          .about = "Highest fencing token that the lock has granted."),
};
static const struct record nothing_record = RECORD("lock_delay_over", lock_held_event, nothing_fields);

static const struct field yield_fields[] = {
    FIELD(1, UINT, lock_yield_event, token, "token",
          .about = "Highest fencing token that the lock has granted."),
    FIELD(2, TEXT, lock_yield_event, owner, "owner", .about = "Label of the client that asks for the lock."),
    FIELD(3, TEXT, lock_yield_event, reason, "reason", .flags = FIELD_NULL,
          .about = "Reason that the requesting client gave, or null."),
};
static const struct record yield_record = RECORD("lock_yield_asked", lock_yield_event, yield_fields);

const struct event_kind lock_events[LOCK_EVENTS] = {
    {LOCK_ACQUIRED, "acquired", &acquired_record, NULL},
    {LOCK_DOWNGRADED, "downgraded", &changed_record, NULL},
    {LOCK_COUNTED, "counted", &changed_record, NULL},
    {LOCK_DELAY_OVER, "delay_over", &nothing_record, NULL},
    {LOCK_YIELD, "yield", &yield_record, NULL},
    {(int)LOCK_ENDED + END_RELEASED, "released", &ended_record, NULL},
    {(int)LOCK_ENDED + END_EXPIRED, "expired", &ended_record, NULL},
    {(int)LOCK_ENDED + END_REVOKED, "revoked", &ended_record, NULL},
    {(int)LOCK_ENDED + END_BROKEN, "broken", &ended_record, NULL},
    {(int)LOCK_ENDED + END_TRANSFERRED, "transferred", &ended_record, NULL},
    {(int)LOCK_ENDED + END_CLIENT_GONE, "client_gone", &ended_record, NULL},
    {(int)LOCK_ENDED + END_MAX_HOLD, "max_hold", &ended_record, NULL},
};
