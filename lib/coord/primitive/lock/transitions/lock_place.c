#include "coord/primitive/lock/transitions/lock_place.h"

#include "base/check.h"
#include "coord/primitive/lock/rows/lock_many_row.h"
#include "coord/primitive/lock/rows/lock_row.h"

enum { WAIT_MAX_MS = 600000 /* Assumed for a wait from level 1, which stored no deadline. */ };

static struct slice tag_of(struct lock *lock, const struct lock_request *left)
{
    return object_tag(lock->apply, lock->name, LOCK_TAG_PLACE, lock_place(lock->apply, left));
}

bool lock_remember_place(struct lock *lock, const struct lock_request *waiter)
{
    struct apply *apply = lock->apply;
    struct lock_request left = *waiter;
    struct lease_row lease;
    left.left = true;
    left.answer_index = 0;
    left.attributes.owner = left.attributes.meta = slice_of(NULL, 0);
    if (!left.until_ms) left.until_ms = left.since_ms + WAIT_MAX_MS;
    /* An upgrade goes first in any case. */
    bool useless = left.upgrades || left.until_ms <= apply->time_ms;
    if (useless || !left.lease || !lease_get(apply, left.lease, &lease)) return false;
    lock_put_waiter(lock, &left);
    lease_attach(apply, left.lease, LOCK_CODE, tag_of(lock, &left));
    timer_set(apply, left.until_ms, LOCK_CODE, tag_of(lock, &left));
    return true;
}

bool lock_remembered_place(struct lock *lock, uint64_t lease, struct lock_request *left)
{
    struct slice place;
    if (!object_attached(lock->apply, lease, LOCK_CODE, lock->name, LOCK_TAG_PLACE, &place)) return false;
    CHECK(lock_waiter_at(lock, place, left));
    return true;
}

void lock_forget_place(struct lock *lock, const struct lock_request *left)
{
    struct apply *apply = lock->apply;
    lock_delete_waiter(lock, left);
    if (left->many) lock_many_delete(apply, left->arrived);
    timer_clear(apply, left->until_ms, LOCK_CODE, tag_of(lock, left));
    lease_detach(apply, left->lease, LOCK_CODE, tag_of(lock, left));
}
