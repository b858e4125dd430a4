/* The functions that lock_many.c and lock_acquire_many.c share to handle requests for several locks. */
#ifndef COORDD_COORD_PRIMITIVE_LOCK_MANY_H
#define COORDD_COORD_PRIMITIVE_LOCK_MANY_H

#include "coord/primitive/lock/lock.h"

struct slice lock_many_name(const struct lock_many *many, size_t i);
/* Loads all the locks of the request. Use only one such array at a time, because saving one would
 * overwrite the changes of the other. */
struct lock *lock_many_load(struct apply *apply, const struct lock_many *many);
void lock_many_save(struct lock *locks, size_t count);
/* Lets each of the locks serve its next waiter. All changes must have been saved before the call. */
void lock_many_advance(struct apply *apply, const struct lock_many *many);

/* The range of locks that lock_many_choose selects for a grant: all of them, or with `any` the first that
 * is available. lock_many_choose returns false if the request has to wait. */
struct lock_chosen {
    size_t from, to;
};
bool lock_many_choose(struct lock *locks, const struct lock_many *many, struct lock_chosen *chosen);
void lock_many_grant(struct apply *apply, struct lock *locks, const struct lock_many *many,
                     struct lock_chosen chosen);
/* Adds the request to the queue of each lock. If its row and waiters already exist, they are overwritten. */
void lock_many_wait(struct apply *apply, const struct lock_many *many);

struct lock_granted_item {
    struct slice name;
    uint64_t token;
};
extern const struct record lock_granted_item_record;
/* Responds to the request, if a client is listening. */
void lock_many_answer(struct apply *apply, const struct lock_many *many, uint64_t lease,
                      uint64_t max_hold_timer, struct lock_granted_item *items, size_t count);
/* Returns the error details (lock_facts) of the first lock that blocks the request. */
const void *lock_many_in_the_way(struct apply *apply, const struct lock_many *many, uint64_t position);

#endif
