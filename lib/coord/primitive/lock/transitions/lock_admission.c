#include "coord/primitive/lock/transitions/lock_admission.h"

#include "coord/primitive/lock/rows/lock_many_row.h"
#include "coord/primitive/lock/rows/lock_row.h"

bool lock_is_first(struct lock *lock, const struct lock_request *request)
{
    struct lock_request waiter;
    struct slice place = {0};
    if (!lock->row.waiters || !lock_next_waiter(lock, &place, &waiter)) return true;
    return slice_compare(lock_place(lock->apply, request), place) <= 0;
}

bool lock_is_ready(struct lock *lock, const struct lock_request *request)
{
    return lock_fits(lock, request, NULL) && lock_is_first(lock, request);
}

bool lock_many_choose(struct lock *locks, const struct lock_many *many, struct lock_chosen *chosen)
{
    *chosen = (struct lock_chosen){0, many->names.count};
    for (size_t i = 0; i < many->names.count; i++) {
        bool ready = lock_is_ready(&locks[i], many->request);
        if (ready && many->any) {
            *chosen = (struct lock_chosen){i, i + 1};
            return true;
        }
        if (!ready && !many->any) return false;
    }
    return !many->any;
}
