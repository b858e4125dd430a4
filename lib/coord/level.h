/* The cluster's level: what its entries do.
 *
 * Replicas must come to the same rows, so what an entry does cannot depend on the version of the node that
 * applies it. It depends on the cluster's level, which lies in the rows, begins at 1 and only rises: by an
 * entry, proposed by the leader when every member has said that it can do more. Until then a newer node does
 * what the older ones do; afterwards no older one can join.
 *
 * Whoever changes what an entry does, or adds an operation, an argument, a row, an event or a field of one,
 * does it for the level after the last released one, writes down here what came with it, and, if it is the
 * first such change since that release, makes that level COORDD_LEVEL:
 *   - a rule: one line in LEVEL_RULES, and both branches in the code, chosen by rule_holds. Each rule names
 *     one behavior, so never reuse a rule because it has the right level. If the old branch is more than a
 *     guard, it goes into legacy/;
 *   - what more a field may hold: `.max_first` and `.max_level` in its table, cron_level, zone_level;
 *   - an operation, or a field of any record: `.level` in its table. Below that level requests that need it
 *     are refused with 409 cluster_level, and neither rows, events nor the log ever have such a field.
 * A branch for an old level goes away only with the promise to open data of that level.
 *
 * The released levels are 1 (commit 98743c8), 2 (05a0adf), 3 (bf48c12) and 4 (24bcaf0). */
#ifndef COORDD_COORD_LEVEL_H
#define COORDD_COORD_LEVEL_H

#include "coord/apply.h"

#ifndef COORDD_LEVEL /* tests build a version that knows one more */
#define COORDD_LEVEL 5
#endif
enum { LEVEL_OLDEST = 1, LEVEL_NEWEST = COORDD_LEVEL };

/*  X(NAME, since level, what entries do from then on) */
#define LEVEL_RULES(X)                                                                                       \
    X(WAITS_ATTENDED, 2, "what comes free goes to requests that somebody still waits for, and to no others") \
    X(GRANTS_OFFERED, 2, "a grant after a wait is an offer until the node that has the client takes it")     \
    X(REPEATED_CAMPAIGNS, 2, "a repeated campaign confirms the term and sets its priority")                  \
    X(FENCED_WAITS, 2, "a fence must be current when a wait is granted, not only when it begins")            \
    X(LOCK_COUNTS, 2, "upgrades keep how often a lock was taken; a repeated request does not count twice")   \
    X(DELAY_ON_DISCONNECT, 2, "the lock delay also starts when the holder disconnects")                      \
    X(DEADLOCK_COMPATIBLE, 2, "waiters that can all hold a lock together are not a deadlock")                \
    X(RELEASE_MANY_UPGRADED, 2, "release_many also releases holds that were upgraded")                       \
    X(RELEASE_MANY_ALL, 2, "release_many releases more locks than one request can acquire")                  \
    X(RETRY_KEYS, 2, "a key for safe retries is free again when its wait has ended or nothing was changed")  \
    X(RETRY_SIZE_LIMIT, 2, "the total size of large stored responses is limited")                            \
    X(RETRY_GRANT_ENDED, 2, "a retry does not replay a grant that has ended")                                \
    X(CANCELLED_TASKS, 2, "a task asked to stop answers no new request, and ends when it was first told to") \
    X(JITTER_BEFORE_END, 2, "jitter does not move a firing past the end of its schedule")                    \
    X(SCHEDULE_OWN_TASKS, 2, "a schedule tracks only the tasks that it created")                             \
    X(UNSTARTED_TASKS_KEPT, 2, "a firing does not cancel an earlier task that has not started")              \
    X(JITTER_EDIT_ON_TIME, 2, "reducing the jitter of a schedule does not make a firing late")               \
    X(DEAD_TASKS_KEPT, 2, "a queue keeps as many dead tasks as max_len allows")                              \
    X(KEY_PASSES_TO_CHILD, 2, "a task is not a duplicate of a task that it depends on")                      \
    X(DEAD_LETTERS_IN_DRAIN, 2, "a draining queue accepts dead letters")                                     \
    X(HOLD_ONLY_IF_DEAD, 2, "a task is held for a failed dependency only if that one can be redriven")       \
    X(CLAIMS_ATTENDED, 2, "tasks claimed for a worker that was never told of them go back as they were")     \
    X(NEXT_REPORTS_FINISHED, 2, "queue.next reports finished tasks even if its lease ends")                  \
    X(REVOKED_CLAIMS_FREED, 2, "ending a lease on purpose releases its tasks without a loss")                \
    X(QUEUE_RATES, 2, "figures of a queue round up: they lie in the answers that are kept for safe retries") \
    X(SHARD_RETURNS, 2, "a shard that is given back to its owner has a new token")                           \
    X(SHARDS_INHERITED, 2, "a process that replaces a member inherits its shards")                           \
    X(SHARD_OWNER_REPORTED, 2, "a rejected shard acknowledgment names the current owner")                    \
    X(SHARD_FALLBACK, 2, "if no member is eligible, shards go to other members")                             \
    X(SHARD_ONCE_PER_ENTRY, 2, "an entry does not move a shard that it has just assigned")                   \
    X(SHARD_MOVES_SPLIT, 2, "moves away from departing members are counted separately")                      \
    X(SHARD_MOVES_EXPIRE, 2, "a revocation counts as a move for at most one TTL")                            \
    X(GROUP_LEADERS, 2, "the next leader of a group leads once the last one was told, or its lease is over") \
    X(LEADER_SEARCH_LIMIT, 2, "an entry examines 10,000 members to find a leader, not 256")                  \
    X(LEADER_REJOINS, 2, "a group leader that rejoins under its ID stays the leader")                        \
    X(GONE_MEMBERS_EVICTED, 2, "failed and departed members are evicted to admit a new one")                 \
    X(LOST_REVISIONS, 2, "to compare with a revision that a restore lost, all that it put back is newer")    \
    X(ENTRY_BUDGET, 2, "the work of the transactions in one entry is limited")                               \
    X(ALL_DELETES_COUNT, 2, "single deletes count toward the limit of keys that an entry deletes")           \
    X(ATTACHMENT_LIMIT, 2, "the number of attachments of a lease is limited")                                \
    X(HISTORY_TRIM_DEFERRED, 2, "the event history is trimmed in slices, by deferred work")                  \
    X(LOSSES_PROVED, 3, "a task dies of lost leases if it is to blame, not if its workers or others are")    \
    X(GROUP_TURNS, 3, "groups of one priority take turns in a queue")                                        \
    X(QUEUE_LIMITS, 3, "limits of a queue hold for tasks that are there, tried again or given back")         \
    X(RATE_AT_DISPATCH, 3, "the rate of a group or key is charged when a task is dispatched")                \
    X(RETRIES_NOW, 3, "redrive has tasks that wait for another attempt tried at once")                       \
    X(NEEDED_AGAIN, 3, "what tasks need is looked at again when they are redriven, purged or held long")     \
    X(SCHEDULED_TIMES, 3, "a firing that jitter has postponed survives an edit of its schedule")             \
    X(NO_FIRING_AFTER_END, 3, "a schedule that has ended does not catch up on missed firings")               \
    X(REPLACED_TASKS, 3, "what replaces a ready task brings its own time and priority")                      \
    X(REPLACED_DEADLINE, 3, "the deadline of a replacement must follow the start time")                      \
    X(REPLACED_DEDUP, 3, "a replacement brings its own deduplication mode")                                  \
    X(LEFT_TASKS, 3, "tasks of a worker that stops by itself go back to their places")                       \
    X(LEADERS_FOUND, 3, "the next leader of a group is found, however many drain that were there before it") \
    X(GONE_MEMBERS, 3, "who is gone is forgotten as its group's settings say now, and with a deleted group") \
    X(GUARD_ROUNDS, 3, "a guard ends after ten rounds, however many members have joined since")              \
    X(GUARD_EDITS, 3, "new guard settings apply to a guard that is already active")                          \
    X(HEARD_IN_TIME, 3, "members are told to heartbeat twice within the silence by which they are suspect")  \
    X(BROADCASTS_END, 3, "a broadcast is over when all that it is for have acknowledged it")                 \
    X(BROADCAST_CURSOR, 3, "a member records the broadcasts that its heartbeats can skip")                   \
    X(TASKS_LISTED_BY_ID, 3, "a list of tasks in all states is ordered by task ID")                          \
    X(GROUP_EXPORTS, 3, "the nginx and http_sd exports use their current format and limits")                 \
    X(HISTORY_DAYS_EXACT, 3, "daily availability excludes time that recorded changes cover")                 \
    X(WAITS_IN_VAIN, 3, "a wait whose conditions do not hold is no condition of a transaction that holds")   \
    X(WALL_TIME, 3, "the wall clock can be set, while the time of entries advances evenly")                  \
    X(OWN_LIMITS, 3, "each request for permits is checked against its own limit")                            \
    X(DEADLOCK_PAIRWISE, 3, "a waiter counts as waiting only for the waiters in its way")                    \
    X(LEASE_OWNERS, 3, "who takes a lock by a named lease, and gives no owner, is called as the lease is")   \
    X(FENCED_BY_TERMS, 3, "a fence may be the term of office of an election")                                \
    X(LEASE_ROOM, 3, "at most so much is attached to a lease, keys and all else together")                   \
    X(KEYS_ANEW, 3, "a key that went with its lease may be put again in the same entry")                     \
    X(BREAKERS_TURNED, 4, "a new breaker that is turned by hand keeps the settings that come with it")       \
    X(REPLACED_TOLD, 4, "a task that is replaced, and stays in its state, tells an event of it")             \
    X(SUSPECTS_PASSED, 4, "who may take no task on its last loss gets others, however many such are first")  \
    X(SUSPECTS_AS_SET, 4, "fewer losses allowed: what is claimed may be on its last one at once")            \
    X(OFFER_IF_DELAYED, 4, "a grant after a wait is also an offer if its end would cost more than its ttl")  \
    X(PAUSED_PACES, 4, "a paused schedule whose end has passed has no pace left when the clock is set")      \
    X(RIGHTS_DELEGATED, 5, "a caller grants only rights that it has, and for no longer than it has them")    \
    X(JWT_NAMES_RESERVED, 5, "the name of a new access token cannot start with jwt:")                        \
    X(RIGHTS_RECHECKED, 5, "waits, offers, on_expire, schedules, dead letters, members recheck rights")      \
    X(ON_EXPIRE_SHOWN, 5, "a lease that a transaction reads lists its on_expire commands")                   \
    X(RIGHTS_NARROWED, 5, "transactions, leases, prev, guards and lists keep strictly to the policy")        \
    X(OWN_LEASE_READABLE, 5, "an identity that may renew a lease may also read it")                          \
    X(POLICY_PATHS, 5, "a policy path may have * only at its end, and may be /metrics")                      \
    X(ON_EXPIRE_HAS_COMMAND, 5, "on_expire of a restricted caller must contain a command")                   \
    X(READ_ONLY_NOT_STORED, 5, "transactions of a read-only identity store no response")                     \
    X(RETRY_KEYS_SCOPED, 5, "each identity has its own idempotency keys, and its own limits for them")       \
    X(AUDIT_TRAIL, 5, "the journal records the arguments of actions, and a flood displaces only itself")     \
    X(AUTH_BEGIN_AUDITED, 5, "the journal records that access control was turned on")                        \
    X(MANAGE_AUDITED, 5, "manage revokes the leases of others, and each use of manage is in the journal")    \
    X(HOLDS_EXPIRE, 5, "a node's old session that holds a grant expires, and is not ended by the new one")

enum rule {
#define X(name, since, about) RULE_##name,
    LEVEL_RULES(X)
#undef X
};

/* Of the rows: LEVEL_OLDEST when they do not say. */
uint64_t level_of(struct rows *rows);
/* For a state that begins with that level: tests. */
void level_begin(struct rows *rows, uint64_t level);
bool rule_holds(const struct apply *apply, enum rule rule);

/* Of what operations and fields there are at that level: as released versions, so must all builds have it.
 * Nodes compare it, and tests/unit/engine/test_level.c keeps what was released. */
uint64_t level_tables(uint64_t level);

/* The command by which it rises; never falls. Only when all members can do it. */
struct level_raise_args {
    uint64_t level;
};
extern const struct record level_raise_record;
void level_raise(struct apply *apply, const void *args);

/* The facts of a refusal with OUTCOME_CLUSTER_LEVEL. */
struct level_holder { /* a member that cannot do it yet */
    struct slice name, version;
    uint64_t level;
};
struct level_refusal {
    uint64_t needs_level, cluster_level;
    struct list held_back_by; /* struct level_holder */
};
extern const struct record level_refusal_record;

#endif
