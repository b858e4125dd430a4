/* The behavior of old cluster feature levels. A function that ends in _below_N runs only while the cluster's
 * level is less than N. */
#ifndef COORDD_COORD_LEGACY_LEGACY_H
#define COORDD_COORD_LEGACY_LEGACY_H

#include "coord/apply.h"

struct census;
struct group;
struct lock;
struct lock_request;
struct many_args;
struct many_result;
struct member;
struct member_past;
struct queue;
struct queue_window;
struct redrive;
struct schedule;
struct task_scan;

/* --- old_group.c --- */

/* These two exports list at most 1,000 eligible members, out of the first 10,000 that are alive. */
void group_nginx_below_3(struct apply *apply, const void *arguments);
void group_http_sd_below_3(struct apply *apply, const void *arguments);
/* The nginx export treats members on probation as unhealthy, and ranks all standbys after the unhealthy
 * members. These functions return an enum standing and a set of standings (ranking.h). */
unsigned member_standing_below_7(const struct member *member, uint64_t now_ms);
unsigned census_serving_below_7(const struct census *all, uint64_t panic_percent);
/* Adds the member's daily totals for the given period, assuming that each total is spread evenly over its
 * day. */
void group_add_days_below_3(const struct member_past *past, uint64_t since_ms, uint64_t until_ms,
                            uint64_t *up_ms, uint64_t *down_ms);
/* Rejects the request and returns true if the group has too many members, including failed and departed
 * ones. */
bool group_rejects_large_delete_below_3(struct group *group);

/* --- old_lease.c --- */

/* Locks and elections keep a request's lease alive with a temporary attachment, which counts toward the lease's
 * limit. Both functions do nothing at later levels, or if `lease` is 0. */
void lease_pin_below_9(struct apply *apply, uint64_t lease, uint8_t primitive, struct slice name);
void lease_unpin_below_9(struct apply *apply, uint64_t lease, uint8_t primitive, struct slice name);

/* --- old_lock.c --- */

/* Returns whether the lease that would receive the lock is ending in this entry. Such a waiter blocks the
 * queue until the end of the lease removes it. */
bool lock_waiter_is_leaving_below_2(struct lock *lock, const struct lock_request *waiter);
/* Returns whether all waiters before `place` can hold the lock together with `waiter`. It is always false at
 * level 1. Each comparison increments *pairs, and the function returns false once that exceeds pairs_max. */
bool lock_fit_together_below_3(struct lock *lock, struct slice place, const struct lock_request *waiter,
                               size_t *pairs, size_t pairs_max);

/* --- old_queue.c --- */

/* Returns the statistics of the last `minutes` minutes, with the share of the oldest minute rounded down. */
const struct queue_window *queue_window_below_2(struct queue *queue, uint64_t minutes);

/* --- old_queue_bulk.c --- */

/* These functions process one page of a scan that has no upper bound, so tasks that change can be missed or
 * repeated. At later levels, they still continue the cursors that they have returned. */
void queue_purge_below_8(struct queue *queue, const struct many_args *args, struct task_scan *scan,
                         struct many_result *result);
void redrive_state_below_8(struct redrive *redrive, const struct many_args *args, struct task_scan *scan,
                           struct many_result *result);
bool redrive_dead_letters_below_8(struct redrive *redrive, const struct many_args *args,
                                  struct task_scan *scan, struct many_result *result);

/* --- old_schedule.c --- */

/* Removes the finished tasks from the schedule's list. Returns whether one of the others is blocked. */
bool schedule_drop_over_below_11(struct schedule *schedule);
/* These two must follow that function. */
void schedule_remember_below_11(struct schedule *schedule, uint64_t id);
/* Applies `overlap`, and returns whether the run is skipped. Otherwise its task must depend on *after. */
bool schedule_skips_below_11(struct schedule *schedule, bool blocked, struct list *after);

#endif
