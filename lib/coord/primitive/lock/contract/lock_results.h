/* The results of the lock operations, and the details of their errors. lock_results.c describes each field.
 *
 * A member that is shown as a remaining time, such as `expires_in_ms`, holds the ID of a lease. The node
 * replaces it with the time that the lease has left. */
#ifndef COORDD_COORD_PRIMITIVE_LOCK_RESULTS_H
#define COORDD_COORD_PRIMITIVE_LOCK_RESULTS_H

#include "coord/primitive/lock/lock.h"

/* One hold: a grant, the result of lock.check, or a holder within a lock_view. */
struct lock_hold_view {
    struct slice name;
    struct holder_row row;
    uint64_t expires_in_ms, waited_ms;
    bool current;
    struct slice by;
};
extern const struct record lock_grant_record, lock_check_record;

struct lock_waiter_view {
    struct lock_request row;
    uint64_t position, waited_ms, locks;
};

struct lock_cycle_step {
    uint64_t lease;   /* It is 0 for a multi-lock request that named no lease. */
    uint64_t held_by; /* The lease of the next step in the cycle. */
    struct slice owner, waits_for;
    bool queued; /* The next step does not hold the lock, but is ahead of this one in the lock's queue. */
};

/* One lock: the details of an error (lock_held_record), the result of lock.get, or an item of a list. */
struct lock_view {
    struct slice name;
    struct lock_row row;
    uint64_t position, former_wait;
    const struct lock_hold_view *holder;
    const struct lock_past *ended;
    struct list cycle, holders, waiters, history;
    const struct yield_request *yield;
};
extern const struct record lock_held_record, lock_view_record, lock_item_record, lock_list_record;

struct lock_granted_item {
    struct slice name;
    uint64_t token;
};
extern const struct record lock_granted_item_record;

struct lock_many_result {
    struct list locks; /* struct lock_granted_item */
    struct slice owner;
    uint64_t token, lease, mode, expires_in_ms, waited_ms, max_hold_timer;
};
extern const struct record lock_many_grant_record;

struct lock_release_result {
    struct slice name;
    uint64_t token, count;
    bool released;
};
extern const struct record lock_release_record;

struct lock_release_many_result {
    struct list names;
    uint64_t token;
};
extern const struct record lock_released_many_record;

struct lock_renew_result {
    struct slice name;
    uint64_t token, lease, expires_in_ms, waiters, waiter_priority, max_hold_timer;
    const struct yield_request *yield;
};
extern const struct record lock_renewed_record;

struct lock_break_result {
    struct slice name;
    uint64_t ended, former_wait;
};
extern const struct record lock_broken_record;

struct lock_yield_result {
    struct slice name;
    uint64_t holders, waiters;
};
extern const struct record lock_yielding_record;

#endif
