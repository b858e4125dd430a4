#include "coord/primitive/lock/transitions/lock_emit.h"

#include "base/check.h"
#include "coord/event.h"
#include "coord/primitive/lock/contract/lock_events.h"

static void tell(struct lock *lock, unsigned kind, const void *data)
{
    uint8_t path[EVENT_PATH_MAX];
    static const char head[] = "/locks/";
    CHECK(lock->name.size < sizeof path - sizeof head);
    memcpy(path, head, sizeof head - 1);
    memcpy(path + sizeof head - 1, lock->name.data, lock->name.size);
    event_add(lock->apply, primitive_by_code(LOCK_CODE), (uint8_t)kind,
              slice_of(path, sizeof head - 1 + lock->name.size), data, 0);
}

static struct lock_held_event *held(struct lock *lock, const struct holder_row *holder)
{
    struct lock_held_event *event = arena_alloc(lock->apply->arena, sizeof *event);
    *event = (struct lock_held_event){.owner = holder->attributes.owner,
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
    struct lock_held_event *event = held(lock, holder);
    event->waited_ms = waited_ms;
    event->replaces = replaces;
    tell(lock, LOCK_ACQUIRED, event);
}

void lock_tell_yield(struct lock *lock)
{
    struct lock_yield_event *event = arena_alloc(lock->apply->arena, sizeof *event);
    *event = (struct lock_yield_event){lock->row.token, lock->row.yield_owner, lock->row.yield_reason};
    tell(lock, LOCK_YIELD, event);
}

void lock_tell_ended(struct lock *lock, const struct holder_row *holder, enum end_reason reason,
                     struct slice detail, uint64_t delay_ms)
{
    struct lock_ended_event *event = arena_alloc(lock->apply->arena, sizeof *event);
    *event = (struct lock_ended_event){.owner = holder->attributes.owner,
                                       .detail = detail,
                                       .token = holder->token,
                                       .lease = holder->lease,
                                       .held_ms = lock->apply->time_ms - holder->since_ms,
                                       .delay_ms = delay_ms};
    tell(lock, LOCK_ENDED + (unsigned)reason, event);
}
