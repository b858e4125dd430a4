/* Emits the events of contract/lock_events.h. */
#ifndef COORDD_COORD_PRIMITIVE_LOCK_EMIT_H
#define COORDD_COORD_PRIMITIVE_LOCK_EMIT_H

#include "coord/primitive/lock/contract/lock_events.h"

/* Emits a kind that has no function below. `holder` is NULL for LOCK_DELAY_OVER. */
void lock_emit(struct lock *lock, enum lock_event kind, const struct holder_row *holder);
/* `replaces` is the earlier token of an upgraded hold, or 0. */
void lock_tell_acquired(struct lock *lock, const struct holder_row *holder, uint64_t waited_ms,
                        uint64_t replaces);
void lock_tell_yield(struct lock *lock);
/* `delay_ms` is the lock delay that begins now, or 0. */
void lock_tell_ended(struct lock *lock, const struct holder_row *holder, enum end_reason reason,
                     struct slice detail, uint64_t delay_ms);

#endif
