#include "coord/primitive/lock/contract/lock_results.h"

#include "coord/object/page.h"

const char *const lock_mode_choices[] = {"exclusive", "shared", "semaphore", NULL};

static const struct field grant_fields[] = {
    FIELD(1, NAME, lock_hold_view, name, "name", .about = "Name of the lock."),
    FIELD(2, UINT, lock_hold_view, row.token, "token",
          .about = "Fencing token of the hold. It is higher than that of every earlier grant of this lock."),
    FIELD(3, LEASE, lock_hold_view, row.lease, "lease", .about = "Lease that the hold is attached to."),
    FIELD(4, TEXT, lock_hold_view, row.attributes.owner, "owner", .about = "Owner label of the hold."),
    FIELD(5, CHOICE, lock_hold_view, row.mode, "mode", .choices = lock_mode_choices,
          .about = "Mode of the hold."),
    FIELD(6, UINT, lock_hold_view, row.permits, "permits", .about = "Number of permits that the hold has."),
    FIELD(7, UINT, lock_hold_view, row.count, "count",
          .about = "Hold count, which exceeds 1 after reentrant acquisitions."),
    FIELD(8, REMAINING, lock_hold_view, expires_in_ms, "expires_in_ms",
          .about = "Milliseconds for which the holder may rely on the grant without a renewal, counted from "
                   "when the request was sent. After a wait, renew once and count from that renewal."),
    FIELD(9, UINT, lock_hold_view, waited_ms, "waited_ms",
          .about = "Milliseconds that the request waited in the queue."),
    MAX_HOLD_LEFT_FIELD(10, lock_hold_view, row.max_hold_timer),
};
const struct record lock_grant_record = RECORD("lock_grant", lock_hold_view, grant_fields);

static const struct field by_fields[] = {
    FIELD(1, TEXT, lock_hold_view, row.attributes.owner, "owner", .about = "Owner label of the request."),
    FIELD(2, UINT, lock_hold_view, row.token, "token", .about = "Fencing token of the hold."),
    FIELD(3, TIME, lock_hold_view, row.since_ms, "since", .about = "Time at which the lock was granted."),
    FIELD(4, REMAINING, lock_hold_view, expires_in_ms, "expires_in_ms",
          .about = "Milliseconds until the hold ends if it is not renewed."),
    FIELD(5, TEXT, lock_hold_view, by, "by", .flags = FIELD_NULL, .level = 3,
          .about = "Identity of the access token that obtained the grant; null if access control was off."),
    MAX_HOLD_LEFT_FIELD(6, lock_hold_view, row.max_hold_timer),
};
static const struct record by_record = RECORD("lock_held_by", lock_hold_view, by_fields);

static const struct field check_fields[] = {
    FIELD(1, NAME, lock_hold_view, name, "name", .about = "Name of the lock."),
    FIELD(2, UINT, lock_hold_view, row.token, "token", .about = "Fencing token that was checked."),
    FIELD(3, BOOL, lock_hold_view, current, "current",
          .about = "Always true, because a stale token fails with `fenced`."),
    FIELD(4, CHOICE, lock_hold_view, row.mode, "mode", .choices = lock_mode_choices,
          .about = "Mode in which the lock is held, or null if it has no holder."),
    FIELD(5, TEXT, lock_hold_view, row.attributes.owner, "owner", .about = "Owner label of the hold."),
    FIELD(6, LEASE, lock_hold_view, row.lease, "lease", .about = "Lease that the hold is attached to."),
    FIELD(7, REMAINING, lock_hold_view, expires_in_ms, "expires_in_ms",
          .about = "Milliseconds until the hold ends if it is not renewed."),
    MAX_HOLD_LEFT_FIELD(8, lock_hold_view, row.max_hold_timer),
};
const struct record lock_check_record = RECORD("lock_check", lock_hold_view, check_fields);

static const struct field holder_fields[] = {
    FIELD(1, TEXT, lock_hold_view, row.attributes.owner, "owner", .about = "Owner label of the request."),
    FIELD(2, UINT, lock_hold_view, row.token, "token", .about = "Fencing token of the hold."),
    FIELD(3, LEASE, lock_hold_view, row.lease, "lease", .about = "Lease that the hold is attached to."),
    FIELD(4, TIME, lock_hold_view, row.since_ms, "since", .about = "Time at which the lock was granted."),
    FIELD(5, REMAINING, lock_hold_view, expires_in_ms, "expires_in_ms",
          .about = "Milliseconds until the hold ends if it is not renewed."),
    FIELD(6, CHOICE, lock_hold_view, row.mode, "mode", .choices = lock_mode_choices,
          .about = "Mode of the hold."),
    FIELD(7, UINT, lock_hold_view, row.permits, "permits", .about = "Number of permits that the hold has."),
    FIELD(8, UINT, lock_hold_view, row.count, "count",
          .about = "Hold count, which exceeds 1 after reentrant acquisitions."),
    FIELD(9, JSON, lock_hold_view, row.attributes.meta, "meta",
          .about = "JSON value that the request gave as `meta`."),
    FIELD(10, TEXT, lock_hold_view, by, "by", .flags = FIELD_NULL, .level = 3,
          .about = "Identity of the access token that obtained the grant; null if access control was off."),
    MAX_HOLD_LEFT_FIELD(11, lock_hold_view, row.max_hold_timer),
};
static const struct record holder_record = RECORD("lock_holder", lock_hold_view, holder_fields);

static const struct field waiter_fields[] = {
    FIELD(1, TEXT, lock_waiter_view, row.attributes.owner, "owner", .about = "Owner label of the request."),
    FIELD(2, UINT, lock_waiter_view, position, "position", .about = "Position in the queue, starting at 1."),
    FIELD(3, UINT, lock_waiter_view, waited_ms, "waited_ms",
          .about = "Milliseconds that the request has waited so far."),
    FIELD(4, CHOICE, lock_waiter_view, row.mode, "mode", .choices = lock_mode_choices,
          .about = "Requested mode."),
    FIELD(5, UINT, lock_waiter_view, row.permits, "permits", .about = "Requested number of permits."),
    FIELD(6, UINT, lock_waiter_view, row.priority, "priority",
          .about = "Priority in the queue. Waiters with a higher number are served first."),
    FIELD(7, LEASE, lock_waiter_view, row.lease, "lease", .about = "Lease that the request named, or null."),
    FIELD(8, JSON, lock_waiter_view, row.attributes.meta, "meta",
          .about = "JSON value that the request gave as `meta`."),
    FIELD(9, UINT, lock_waiter_view, locks, "locks", .about = "Number of locks that the request waits for."),
};
static const struct record waiter_record = RECORD("lock_waiter", lock_waiter_view, waiter_fields);

static const struct field step_fields[] = {
    FIELD(1, LEASE, lock_cycle_step, lease, "lease",
          .about = "Lease that waits; null for a multi-lock request that named no lease."),
    FIELD(2, TEXT, lock_cycle_step, owner, "owner", .about = "Owner label of the request."),
    FIELD(3, NAME, lock_cycle_step, waits_for, "waits_for",
          .about = "Lock that the lease waits for. This field and `owner` are empty if the caller may not "
                   "read that lock."),
    FIELD(4, LEASE, lock_cycle_step, held_by, "held_by",
          .about = "Lease that blocks this one, which is the next step of the cycle."),
    FIELD(5, BOOL, lock_cycle_step, queued, "queued",
          .about = "Whether the blocking lease is ahead in the lock's queue instead of holding the lock."),
};
static const struct record step_record = RECORD("lock_cycle_step", lock_cycle_step, step_fields);

static const struct field past_fields[] = {
    FIELD(1, TEXT, lock_past, owner, "owner", .about = "Owner label of the request."),
    FIELD(2, UINT, lock_past, token, "token", .about = "Fencing token of the hold."),
    FIELD(3, CHOICE, lock_past, mode, "mode", .choices = lock_mode_choices, .about = "Mode of the hold."),
    FIELD(4, TIME, lock_past, since_ms, "since", .about = "Time at which the lock was granted."),
    FIELD(5, TIME, lock_past, ended_ms, "ended", .about = "Time at which the hold ended."),
    FIELD(6, CHOICE, lock_past, reason, "reason", .choices = end_reason_choices,
          .about = "Why the hold ended."),
    FIELD(7, TEXT, lock_past, detail, "detail", .flags = FIELD_NULL,
          .about = "Reason that the operator gave for breaking the lock; otherwise null."),
};
static const struct record past_record = RECORD("lock_past", lock_past, past_fields);

static const struct field held_fields[] = {
    FIELD(1, NAME, lock_view, name, "name", .about = "Name of the lock."),
    FIELD(2, CHOICE, lock_view, row.mode, "mode", .choices = lock_mode_choices,
          .about = "Mode in which the lock is held, or null if it has no holder."),
    FIELD(3, RECORD, lock_view, holder, "holder", .record = &by_record,
          .about = "Oldest current hold, or null if the lock has no holder."),
    FIELD(4, UINT, lock_view, row.token, "token", .flags = FIELD_NULL | FIELD_OF_HOLDER,
          .about = "Always null, because this request was granted nothing."),
    FIELD(5, UINT, lock_view, row.waiters, "waiters", .about = "Number of waiters."),
    FIELD(6, UINT, lock_view, position, "position", .flags = FIELD_NULL,
          .about = "Position of the request's lease in the queue, starting at 1; null if it is not waiting."),
    FIELD(7, REMAINING, lock_view, row.delay, "delayed_ms", .flags = FIELD_NULL,
          .about = "Remaining milliseconds of the lock delay, or null if there is none."),
    FIELD(8, LIST, lock_view, cycle, "cycle", .record = &step_record,
          .about = "For a deadlock, the steps of the cycle of leases that wait for each other."),
    FIELD(9, RECORD, lock_view, ended, "ended", .level = 3, .record = &past_record,
          .about = "How the hold with the given token ended, if it is among the lock's last 8 holds."),
    NEXT_GRANT_FIELD(10, lock_view, former_wait),
};
const struct record lock_held_record = RECORD("lock_held", lock_view, held_fields);

static const struct field view_fields[] = {
    FIELD(1, NAME, lock_view, name, "name", .about = "Name of the lock."),
    FIELD(2, CHOICE, lock_view, row.mode, "mode", .choices = lock_mode_choices,
          .about = "Mode in which the lock is held, or null if it has no holder."),
    FIELD(3, UINT, lock_view, row.token, "token", .flags = FIELD_NULL,
          .about = "Highest fencing token that the lock has granted."),
    FIELD(4, UINT, lock_view, row.limit, "limit", .flags = FIELD_NULL,
          .about = "Limit of the semaphore, or null if the lock is not in use as one."),
    FIELD(5, UINT, lock_view, row.used, "used",
          .about = "Number of permits that are held. An exclusive or shared hold counts as one."),
    FIELD(6, LIST, lock_view, holders, "holders", .record = &holder_record,
          .about = "Current holds, oldest first. At most 1,000 are listed."),
    FIELD(7, LIST, lock_view, waiters, "waiters", .record = &waiter_record,
          .about = "Waiters in queue order. At most 1,000 are listed."),
    FIELD(8, UINT, lock_view, row.waiters, "waiter_count", .about = "Total number of waiters."),
    FIELD(9, LIST, lock_view, history, "history", .record = &past_record,
          .about = "The last 8 holds that have ended, newest first."),
    FIELD(10, REMAINING, lock_view, row.delay, "delayed_ms", .flags = FIELD_NULL,
          .about = "Remaining milliseconds of the lock delay, or null if there is none."),
    FIELD(11, UINT, lock_view, row.revision, "revision", .about = "Revision at which the lock last changed."),
    FIELD(12, RECORD, lock_view, yield, "yield", .record = &lease_yield_record,
          .about = "Pending request that the holders release the lock, or null."),
    NEXT_GRANT_FIELD(13, lock_view, former_wait),
};
const struct record lock_view_record = RECORD("lock_view", lock_view, view_fields);

static const struct field item_fields[] = {
    FIELD(1, NAME, lock_view, name, "name", .about = "Name of the lock."),
    FIELD(2, CHOICE, lock_view, row.mode, "mode", .choices = lock_mode_choices,
          .about = "Mode in which the lock is held, or null if it has no holder."),
    FIELD(3, UINT, lock_view, row.token, "token", .flags = FIELD_NULL,
          .about = "Highest fencing token that the lock has granted."),
    FIELD(4, UINT, lock_view, row.holders, "holders", .about = "Number of holders."),
    FIELD(5, UINT, lock_view, row.waiters, "waiters", .about = "Number of waiters."),
    FIELD(6, UINT, lock_view, row.revision, "revision", .about = "Revision at which the lock last changed."),
    FIELD(7, RECORD, lock_view, holder, "holder", .level = 3, .record = &by_record,
          .about = "Oldest hold that matches the filters, or null if the lock has no holder."),
    FIELD(
        8, LIST, lock_view, holders, "holder_list", .flags = FIELD_ON_REQUEST, .level = 5,
        .record = &holder_record,
        .about =
            "The first 100 holds, oldest first. Present only with `waiting=true`, if the lock has a holder."),
    FIELD(9, LIST, lock_view, waiters, "waiter_list", .flags = FIELD_ON_REQUEST, .level = 5,
          .record = &waiter_record,
          .about = "The first 100 waiters, in queue order. Present only with `waiting=true`."),
    NEXT_GRANT_FIELD(10, lock_view, former_wait),
};
const struct record lock_item_record = RECORD("lock_item", lock_view, item_fields);

static const struct field list_fields[] = {PAGE_FIELDS("locks", lock_item_record, "Locks in name order.")};
const struct record lock_list_record = RECORD("locks", page, list_fields);

static const struct field granted_item_fields[] = {
    FIELD(1, NAME, lock_granted_item, name, "name", .about = "Name of the lock."),
    FIELD(2, UINT, lock_granted_item, token, "token", .about = "Fencing token of the hold."),
};
const struct record lock_granted_item_record =
    RECORD("lock_token_of", lock_granted_item, granted_item_fields);

static const struct field many_grant_fields[] = {
    FIELD(1, LIST, lock_many_result, locks, "locks", .record = &lock_granted_item_record,
          .about = "Locks that were granted, in the order of the request."),
    FIELD(2, UINT, lock_many_result, token, "token",
          .about = "Fencing token of the grant. Locks that are granted together have the same token."),
    FIELD(3, LEASE, lock_many_result, lease, "lease", .about = "Lease that the holds are attached to."),
    FIELD(4, TEXT, lock_many_result, owner, "owner", .about = "Owner label of the hold."),
    FIELD(5, CHOICE, lock_many_result, mode, "mode", .choices = lock_mode_choices,
          .about = "Mode of the hold."),
    FIELD(6, REMAINING, lock_many_result, expires_in_ms, "expires_in_ms",
          .about = "Milliseconds for which the holder may rely on the grant without a renewal, counted from "
                   "when the request was sent. After a wait, renew once and count from that renewal."),
    FIELD(7, UINT, lock_many_result, waited_ms, "waited_ms",
          .about = "Milliseconds that the request waited in the queues."),
    MAX_HOLD_LEFT_FIELD(8, lock_many_result, max_hold_timer),
};
const struct record lock_many_grant_record = RECORD("lock_many_grant", lock_many_result, many_grant_fields);

static const struct field release_fields[] = {
    FIELD(1, NAME, lock_release_result, name, "name", .about = "Name of the lock."),
    FIELD(2, UINT, lock_release_result, token, "token", .about = "Fencing token of the hold."),
    FIELD(3, BOOL, lock_release_result, released, "released",
          .about = "Whether the hold has ended. It is false if a reentrant hold needs further releases."),
    FIELD(4, UINT, lock_release_result, count, "count",
          .about = "Number of further releases that a reentrant hold needs."),
};
const struct record lock_release_record = RECORD("lock_release", lock_release_result, release_fields);

static const struct field released_fields[] = {
    FIELD(1, TEXTS, lock_release_many_result, names, "names",
          .about = "Names of the locks that were released."),
    FIELD(2, UINT, lock_release_many_result, token, "token", .about = "Fencing token of the holds."),
};
const struct record lock_released_many_record =
    RECORD("locks_released", lock_release_many_result, released_fields);

static const struct field renew_fields[] = {
    FIELD(1, NAME, lock_renew_result, name, "name", .about = "Name of the lock."),
    FIELD(2, UINT, lock_renew_result, token, "token", .about = "Fencing token of the hold."),
    FIELD(3, LEASE, lock_renew_result, lease, "lease", .about = "Lease that was renewed."),
    FIELD(4, UINT, lock_renew_result, expires_in_ms, "expires_in_ms",
          .about = "Milliseconds for which the holder may rely on the hold, counted from when the renewal "
                   "was sent."),
    FIELD(5, UINT, lock_renew_result, waiters, "waiters", .about = "Number of waiters."),
    FIELD(6, UINT, lock_renew_result, waiter_priority, "waiter_priority",
          .about = "Priority of the first waiter, or 0 if there is none."),
    FIELD(7, RECORD, lock_renew_result, yield, "yield", .record = &lease_yield_record,
          .about = "Pending request to release the lock, or null."),
    MAX_HOLD_LEFT_FIELD(8, lock_renew_result, max_hold_timer),
};
const struct record lock_renewed_record = RECORD("lock_renew", lock_renew_result, renew_fields);

static const struct field broken_fields[] = {
    FIELD(1, NAME, lock_break_result, name, "name", .about = "Name of the lock."),
    FIELD(2, UINT, lock_break_result, ended, "ended", .about = "Number of holds that were ended."),
    NEXT_GRANT_FIELD(3, lock_break_result, former_wait),
};
const struct record lock_broken_record = RECORD("lock_broken", lock_break_result, broken_fields);

static const struct field yielding_fields[] = {
    FIELD(1, NAME, lock_yield_result, name, "name", .about = "Name of the lock."),
    FIELD(2, UINT, lock_yield_result, holders, "holders",
          .about = "Number of holders, which see the request at their next renewal."),
    FIELD(3, UINT, lock_yield_result, waiters, "waiters", .about = "Number of waiters."),
};
const struct record lock_yielding_record = RECORD("lock_yielding", lock_yield_result, yielding_fields);
