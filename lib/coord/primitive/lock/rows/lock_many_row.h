/* The row of a request that waits for several locks. Its key is the entry that queued it, `arrived`. */
#ifndef COORDD_COORD_PRIMITIVE_LOCK_MANY_ROW_H
#define COORDD_COORD_PRIMITIVE_LOCK_MANY_ROW_H

#include "coord/primitive/lock/lock.h"

struct lock_many {
    struct list names; /* struct slice, in the order of the request. */
    bool any;          /* Any one of the locks satisfies the request. */
    bool deferred;     /* A grant has been deferred to a later entry. */
    const struct lock_request *request;
};

bool lock_many_get(struct apply *apply, uint64_t arrived, struct lock_many *many);
void lock_many_put(struct apply *apply, const struct lock_many *many);
void lock_many_delete(struct apply *apply, uint64_t arrived);
struct slice lock_many_name(const struct lock_many *many, size_t i);
/* Loads all the locks of the request. Use only one such array at a time, because saving one would
 * overwrite the changes of the other. */
struct lock *lock_many_load(struct apply *apply, const struct lock_many *many);
void lock_many_save(struct lock *locks, size_t count);
/* Returns the waiter that represents the request in the queue of each lock. */
struct lock_request lock_many_waiter(const struct lock_many *many);

#endif
