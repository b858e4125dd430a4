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
 *   - a rule: one line in LEVEL_RULES, and both branches in the code, chosen by rule_holds;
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
    X(FENCED_WAITS, 2, "a fence must be current when a wait is granted, not only when it begins")            \
    X(LOCK_COUNTS, 2, "upgrades keep how often a lock was taken; a repeated request does not count twice")   \
    X(RETRY_KEYS, 2, "a key for safe retries is free again when its wait has ended or nothing was changed")  \
    X(CANCELLED_TASKS, 2, "a task asked to stop answers no new request, and ends when it was first told to") \
    X(CLAIMS_ATTENDED, 2, "tasks claimed for a worker that was never told of them go back as they were")     \
    X(QUEUE_RATES, 2, "figures of a queue round up: they lie in the answers that are kept for safe retries") \
    X(LOSSES_PROVED, 3, "a task dies of lost leases if it is to blame, not if its workers or others are")    \
    X(GROUP_TURNS, 3, "groups of one priority take turns in a queue")                                        \
    X(QUEUE_LIMITS, 3, "limits of a queue hold for tasks that are there, tried again or given back")         \
    X(RETRIES_NOW, 3, "redrive has tasks that wait for another attempt tried at once")                       \
    X(NEEDED_AGAIN, 3, "what tasks need is looked at again when they are redriven, purged or held long")     \
    X(SCHEDULED_TIMES, 3, "a firing that jitter puts off outlives an edit; none comes after the end")        \
    X(REPLACED_TASKS, 3, "what replaces a ready task brings its own time and priority")                      \
    X(LEFT_TASKS, 3, "tasks of a worker that stops by itself go back to their places")                       \
    X(SHARD_RETURNS, 2, "a shard that is given back to its owner has a new token")                           \
    X(GROUP_LEADERS, 2, "the next leader of a group leads once the last one was told, or its lease is over") \
    X(LEADERS_FOUND, 3, "the next leader of a group is found, however many drain that were there before it") \
    X(GONE_MEMBERS, 3, "who is gone is forgotten as its group's settings say now, and with a deleted group") \
    X(GUARD_ROUNDS, 3, "a guard is over after ten rounds, however many members came since, or by guard=0")   \
    X(HEARD_IN_TIME, 3, "members are told to heartbeat twice within the silence by which they are suspect")  \
    X(BROADCASTS_END, 3, "a broadcast is over when all that it is for have acknowledged it")                 \
    X(LOST_REVISIONS, 2, "to compare with a revision that a restore lost, all that it put back is newer")    \
    X(ENTRY_BUDGET, 2, "the work of one entry is bounded: transactions, lists, what is attached to a lease") \
    X(LISTS_ANEW, 3, "tasks are listed by id; histories and texts of groups are what programs want")         \
    X(WAITS_IN_VAIN, 3, "a wait whose conditions do not hold is no condition of a transaction that holds")   \
    X(WALL_TIME, 3,                                                                                          \
      "the time of day is set as the right clock says, and the time of entries goes on evenly")              \
    X(OWN_LIMITS, 3, "a request for permits keeps to its own limit, and waits only for who is in its way")   \
    X(LEASE_OWNERS, 3, "who takes a lock by a named lease, and gives no owner, is called as the lease is")   \
    X(FENCED_BY_TERMS, 3, "a fence may be the term of office of an election")                                \
    X(LEASE_ROOM, 3, "at most so much is attached to a lease, keys and all else together")                   \
    X(KEYS_ANEW, 3, "a key that went with its lease may be put again in the same entry")                     \
    X(RIGHTS_DELEGATED, 5, "a caller grants only rights that it has, and for no longer than it has them")    \
    X(JWT_NAMES_RESERVED, 5, "the name of a new access token cannot start with jwt:")                        \
    X(RIGHTS_RECHECKED, 5, "waits, offers, on_expire, schedules, dead letters, members recheck rights")      \
    X(RIGHTS_NARROWED, 5, "transactions, leases, prev, guards and lists keep strictly to the policy")        \
    X(RETRY_KEYS_SCOPED, 5, "each identity has its own idempotency keys, and its own limits for them")       \
    X(AUDIT_TRAIL, 5, "the journal records the arguments of actions, and a flood displaces only itself")     \
    X(MANAGE_AUDITED, 5, "manage revokes the leases of others, and each use of manage is in the journal")    \
    X(BREAKERS_TURNED, 4, "a new breaker that is turned by hand keeps the settings that come with it")       \
    X(REPLACED_TOLD, 4, "a task that is replaced, and stays in its state, tells an event of it")             \
    X(SUSPECTS_PASSED, 4, "who may take no task on its last loss gets others, however many such are first")  \
    X(SUSPECTS_AS_SET, 4, "fewer losses allowed: what is claimed may be on its last one at once")            \
    X(OFFER_IF_DELAYED, 4, "a grant after a wait is also an offer if its end would cost more than its ttl")  \
    X(HOLDS_EXPIRE, 5, "a node's old session that holds a grant expires, and is not ended by the new one")   \
    X(PAUSED_PACES, 4, "a paused schedule whose end has passed has no pace left when the clock is set")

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
