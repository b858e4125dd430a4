/* The events of "/locks/NAME". Every change of a lock's holders or of their modes emits one, and changes of
 * the queue emit none. The codes are stored, so they never change. The history keeps an event for every
 * acquire and release, so the records omit what the path or the revision already tells. */
#ifndef COORDD_COORD_PRIMITIVE_LOCK_EVENTS_H
#define COORDD_COORD_PRIMITIVE_LOCK_EVENTS_H

#include "coord/event.h"
#include "coord/primitive/lock/lock.h"

enum lock_event {
    LOCK_ACQUIRED = 1,
    LOCK_DOWNGRADED = 2, /* The hold keeps its token, with a weaker mode or fewer permits. */
    LOCK_COUNTED = 3,    /* A reentrant hold was acquired again or partly released. */
    LOCK_DELAY_OVER = 4, /* The lock delay has expired. */
    LOCK_YIELD = 5,      /* The holders were asked to yield the lock. */
    LOCK_ENDED = 16      /* The enum end_reason is added to this value. */
};
enum { LOCK_EVENTS = 12 };
extern const struct event_kind lock_events[LOCK_EVENTS];

struct lock_held_event {
    struct slice owner;
    uint64_t token, mode, permits, lease, waited_ms, replaces, count;
};

struct lock_ended_event {
    struct slice owner, detail;
    uint64_t token, lease, held_ms, delay_ms;
};

struct lock_yield_event {
    uint64_t token;
    struct slice owner, reason;
};

#endif
