/* What watches see of locks. Codes of kinds are for ever. The records are kept for every acquire and release:
 * what a reader can know from the path or the revision is not in them. */
#include "coord/primitive/lock/lock.h"

#include "base/check.h"
#include "coord/event.h"

struct held_event {
    struct slice owner;
    uint64_t token, mode, permits, lease, waited_ms, replaces, count;
};
static const struct field acquired_fields[] = {
    FIELD(1, UINT, held_event, token, "token", .about = "Fencing token of the hold."),
    FIELD(2, TEXT, held_event, owner, "owner", .about = "Owner label of the request."),
    FIELD(3, CHOICE, held_event, mode, "mode", .choices = lock_mode_choices, .about = "Mode of the hold."),
    FIELD(4, UINT, held_event, permits, "permits", .about = "Number of permits that the hold has."),
    FIELD(5, LEASE, held_event, lease, "lease", .about = "Lease that the hold is attached to."),
    FIELD(6, UINT, held_event, waited_ms, "waited_ms",
          .about = "Milliseconds that the request waited in the queue."),
    FIELD(7, UINT, held_event, replaces, "replaces", .flags = FIELD_NULL,
          .about = "Previous fencing token of the hold if this grant is an upgrade; otherwise null."),
};
static const struct record acquired_record = RECORD("lock_acquired", held_event, acquired_fields);

static const struct field changed_fields[] = {
    FIELD(1, UINT, held_event, token, "token", .about = "Fencing token of the hold."),
    FIELD(2, TEXT, held_event, owner, "owner", .about = "Owner label of the request."),
    FIELD(3, CHOICE, held_event, mode, "mode", .choices = lock_mode_choices, .about = "Mode of the hold."),
    FIELD(4, UINT, held_event, permits, "permits", .about = "Number of permits that the hold has."),
    FIELD(8, UINT, held_event, count, "count",
          .about = "Hold count, which exceeds 1 after reentrant acquisitions."),
};
static const struct record changed_record = RECORD("lock_changed", held_event, changed_fields);

struct ended_event {
    struct slice owner, detail;
    uint64_t token, lease, held_ms, delay_ms;
};
static const struct field ended_fields[] = {
    FIELD(1, UINT, ended_event, token, "token", .about = "Fencing token of the hold."),
    FIELD(2, TEXT, ended_event, owner, "owner", .about = "Owner label of the request."),
    FIELD(3, LEASE, ended_event, lease, "lease", .about = "Lease that the hold was attached to."),
    FIELD(4, UINT, ended_event, held_ms, "held_ms", .about = "Milliseconds that the hold lasted."),
    FIELD(5, TEXT, ended_event, detail, "detail", .flags = FIELD_NULL,
          .about = "Reason that the operator gave for breaking the lock; otherwise null."),
    FIELD(6, UINT, ended_event, delay_ms, "delay_ms",
          .about = "Length of the lock delay that begins now, in milliseconds, or 0 if there is none."),
};
static const struct record ended_record = RECORD("lock_ended", ended_event, ended_fields);

static const struct field nothing_fields[] = {
    FIELD(1, UINT, held_event, token, "token", .about = "Highest fencing token that the lock has granted."),
};
static const struct record nothing_record = RECORD("lock_delay_over", held_event, nothing_fields);

struct yield_event {
    uint64_t token;
    struct slice owner, reason;
};
static const struct field yield_fields[] = {
    FIELD(1, UINT, yield_event, token, "token", .about = "Highest fencing token that the lock has granted."),
    FIELD(2, TEXT, yield_event, owner, "owner", .about = "Label of the client that asks for the lock."),
    FIELD(3, TEXT, yield_event, reason, "reason", .flags = FIELD_NULL,
          .about = "Reason that the requesting client gave, or null."),
};
static const struct record yield_record = RECORD("lock_yield_asked", yield_event, yield_fields);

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

static void tell(struct lock *lock, unsigned kind, const void *data)
{
    uint8_t path[EVENT_PATH_MAX];
    static const char head[] = "/locks/";
    CHECK(lock->name.size < sizeof path - sizeof head);
    memcpy(path, head, sizeof head - 1);
    memcpy(path + sizeof head - 1, lock->name.data, lock->name.size);
    event_add(lock->apply, &lock_primitive, (uint8_t)kind, slice_of(path, sizeof head - 1 + lock->name.size),
              data, 0);
}

static struct held_event *held(struct lock *lock, const struct holder_row *holder)
{
    struct held_event *event = arena_alloc(lock->apply->arena, sizeof *event);
    *event = (struct held_event){.owner = holder->attributes.owner,
                                 .token = holder->token,
                                 .mode = holder->mode,
                                 .permits = holder->permits,
                                 .lease = holder->lease,
                                 .count = holder->count};
    return event;
}

void lock_emit(struct lock *lock, enum lock_event kind, const struct holder_row *holder)
{
    struct holder_row nobody = {.token = lock->row.token};
    tell(lock, kind, held(lock, holder ? holder : &nobody));
}

void lock_tell_acquired(struct lock *lock, const struct holder_row *holder, uint64_t waited_ms,
                        uint64_t replaces)
{
    struct held_event *event = held(lock, holder);
    event->waited_ms = waited_ms;
    event->replaces = replaces;
    tell(lock, LOCK_ACQUIRED, event);
}

void lock_tell_yield(struct lock *lock)
{
    struct yield_event *event = arena_alloc(lock->apply->arena, sizeof *event);
    *event = (struct yield_event){lock->row.token, lock->row.yield_owner, lock->row.yield_reason};
    tell(lock, LOCK_YIELD, event);
}

void lock_tell_ended(struct lock *lock, const struct holder_row *holder, enum end_reason reason,
                     struct slice detail)
{
    struct ended_event *event = arena_alloc(lock->apply->arena, sizeof *event);
    *event = (struct ended_event){.owner = holder->attributes.owner,
                                  .detail = detail,
                                  .token = holder->token,
                                  .lease = holder->lease,
                                  .held_ms = lock->apply->time_ms - holder->since_ms,
                                  .delay_ms = lock_delay_ms(lock, holder, reason)};
    tell(lock, LOCK_ENDED + (unsigned)reason, event);
}
