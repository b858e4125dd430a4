/* The counts at which the state machine ends a slice of work, and leaves the rest to a later entry or to the
 * next page. The limits on bytes are in budget.h.
 *
 * A threshold bounds the cost of an entry, and must not change what clients can observe. Tests therefore run
 * with small values too. A limit that rejects a request or evicts an object does not belong here.
 *
 * All replicas must use the same values, so changing a value that commands use needs a new level (level.h). */
#ifndef COORDD_COORD_THRESHOLDS_H
#define COORDD_COORD_THRESHOLDS_H

#include <stdint.h>

/* These thresholds are also the sizes of arrays, so tests must not raise them. */
enum { DISPATCH_CLAIMS_MAX = 64, LANE_TASKS_MAX = 64 };

/* Each row has a name, a value, and what is counted. The code must make progress with any value from 1. */
#define THRESHOLDS(X)                                                                                        \
    X(timers, 256, "timers that one entry runs")                                                             \
    X(deferred_steps, 256, "steps of deferred work after which an entry starts no further piece")            \
    X(turn_steps, 32, "steps of one object's background work before it is the next one's turn")              \
    X(blocked_retries, 1000, "blocked requests that one pass runs again")                                    \
    X(page_names, 10000, "names that one page of a list inspects")                                           \
    X(page_leases, 10000, "leases that one page inspects")                                                   \
    X(loaded_leases, 2000, "leases that the leader loads or inspects in one turn")                           \
    X(resident_leases, 10000, "leases in the leader's memory above which idle ones become dormant")          \
    X(short_lease_ms, 60000, "milliseconds of TTL up to which a lease never becomes dormant")                \
    X(lock_grants, 1000, "leases that an entry starts before it defers the grants of locks")                 \
    X(lock_leavers, 64, "ended waiters that one pass over a lock's queue removes")                           \
    X(election_grants, 1000, "leases that an entry starts before it defers elections")                       \
    X(election_leavers, 64, "ended candidates that one pass over an election removes")                       \
    X(page_keys, 20000, "rows that one page of keys inspects")                                               \
    X(counted_keys, 50000, "rows that one request for a count of keys inspects")                             \
    X(deleted_keys, 1000, "rows that one step of a range deletion inspects")                                 \
    X(deleted_znodes, 5000, "znodes that one step of a recursive deletion deletes")                          \
    X(dispatch_claims, DISPATCH_CLAIMS_MAX, "waiting claims among which one round divides tasks")            \
    X(dispatch_leavers, 256, "ended claims that one dispatch removes")                                       \
    X(dispatch_tasks, 1000, "tasks that one entry dispatches to waiting claims")                             \
    X(dispatch_leases, 1000, "leases that an entry starts before it defers dispatch")                        \
    X(dispatch_skipped, 256, "ready tasks that are inspected to find one to dispatch")                       \
    X(lane_tasks, LANE_TASKS_MAX, "tasks that leave a lane in one step")                                     \
    X(lanes, 64, "lanes that one step checks against new settings")                                          \
    X(task_step, 256, "tasks that one timer or one piece of deferred work processes")                        \
    X(task_parents, 16, "parents that a finished task releases without deferred work")                       \
    X(page_tasks, 10000, "tasks that one page inspects")                                                     \
    X(sorted_tasks, 10000, "tasks of a queue whose IDs a list sorts without trying a scan first")            \
    X(bulk_tasks, 10000, "tasks that one step of a purge or a redrive inspects")                             \
    X(deleted_tasks, 1000, "tasks that one step of a queue's deletion deletes")                              \
    X(measured_tasks, 500, "tasks of an older level whose size one step computes")                           \
    X(evicted_tasks, 500, "tasks of one state that one step evicts for a quota")                             \
    X(eviction_queues, 1000, "queues that one step inspects to find tasks to evict")                         \
    X(usage_rows, 20000, "rows that one measurement of usage inspects; at least 2")                          \
    X(summary_objects, 1000, "objects of one kind that the summary inspects")                                \
    X(retimed_schedules, 64, "schedules that one step adjusts after the wall clock was set")                 \
    X(member_step, 256, "members that one timer fails or deletes")                                           \
    X(deleted_members, 1000, "former members that are deleted in the same entry as their group")             \
    X(leader_search, 10000, "members that one entry inspects to find a group's leader")                      \
    X(shard_moves, 1024, "shards that one entry reassigns")

struct thresholds {
#define X(name, value, about) uint32_t name;
    THRESHOLDS(X)
#undef X
};

/* Only tests write to this. */
extern struct thresholds thresholds;

#endif
