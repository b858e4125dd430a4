#include "coord/primitive/lock/transitions/lock_give_back.h"

#include "coord/access/access.h"
#include "coord/primitive/lock/contract/lock_events.h"
#include "coord/primitive/lock/contract/lock_results.h"
#include "coord/primitive/lock/rows/lock_row.h"
#include "coord/primitive/lock/transitions/lock_advance.h"
#include "coord/primitive/lock/transitions/lock_deadlock.h"
#include "coord/primitive/lock/transitions/lock_emit.h"
#include "coord/primitive/lock/transitions/lock_hold.h"
#include "coord/primitive/lock/transitions/lock_queue.h"
#include "coord/primitive/lock/transitions/lock_response.h"
#include "coord/primitive/lock/transitions/lock_upgrade.h"

void lock_give_back(struct lock *lock, struct holder_row *holder, enum end_reason reason)
{
    if (--holder->count) {
        if (lock_tracks_delivery(holder) && !grant_delivery_cancel_own(lock->apply, &holder->delivery))
            grant_delivery_add(lock->apply, &holder->delivery, DELIVERY_RELEASED);
        lock_put_holder(lock, holder);
        lock_emit(lock, LOCK_COUNTED, holder);
    } else {
        lock_end_holder(lock, holder, reason, slice_of(NULL, 0));
        lock_advance(lock);
    }
}

void lock_fail_if_deadlocked(struct lock *lock, uint64_t lease)
{
    struct lock_request waiter;
    struct list cycle;
    if (!lock_awaited_by(lock, lease, &waiter) || waiter.lease != lease || waiter.many) return;
    if (!lock_closes_cycle(lock->apply, &waiter, &(struct loaded_locks){lock, 1, NULL}, &cycle)) return;
    lock_dequeue(lock, &waiter);
    /* The waiter's rights are not known here. */
    if (access_is_on(lock->apply->rows)) lock_veil_cycle(lock, cycle, NULL);
    if (waiter.answer_index)
        apply_answer_to(lock->apply, waiter.answer_index, OUTCOME_DEADLOCK, &lock_held_record,
                        lock_facts_of_cycle(lock, cycle));
    lock_advance(lock);
}

uint64_t lock_roll_back(struct lock *lock, uint64_t token, uint64_t request)
{
    struct holder_row holder;
    if (!lock_holder(lock, token, &holder)) return 0;
    uint64_t count = holder.count;
    if (grant_delivery_revert(lock->apply, &holder.delivery, token > request ? token : request))
        holder.count = grant_delivery_count(&holder.delivery);
    else if (!lock_tracks_delivery(&holder) && lease_was_made_for(lock->apply, holder.lease, request))
        holder.count--;
    else
        return 0;
    if (!holder.count) {
        holder.count = 1;
        holder.attributes.delay_ms = 0; /* No client has worked under this hold. */
        lock_give_back(lock, &holder, END_CLIENT_GONE);
        return holder.lease;
    }
    lock_roll_back_upgrades(lock, &holder);
    lock_note_holder(lock, &holder);
    if (holder.count != count) {
        lock->changed = true;
        lock_emit(lock, LOCK_COUNTED, &holder);
    }
    lock_advance(lock);
    return 0;
}
