/* The wording of error details below cluster feature level 5. A response, including its detail, may be
 * stored under an idempotency key or in the journal. It must then be identical on all replicas, and some of
 * them may run a release that has the old wording. So never change these strings. */
#ifndef COORDD_COORD_LEGACY_DETAILS_H
#define COORDD_COORD_LEGACY_DETAILS_H

#include "coord/level.h"

/* Selects the wording for the entry's level. `old` is a name from the table below. All of these are macros,
 * so that the compiler can check both wordings of a format string. */
#define DETAIL(apply, old, current) (rule_holds(apply, RULE_DETAILS_REWORDED) ? (current) : (old))

/* --- access control --- */
#define OLD_NO_CREDENTIAL "no credential was given, such as Authorization: Bearer TOKEN"
#define OLD_OTHER_IDENTITY "it belongs to another identity"
#define OLD_TOKEN_IN_TXN "a token is made by a request of its own, in no transaction"
#define OLD_RESERVED_NAME "admin, anonymous and cert:... are names of others than tokens"
#define OLD_NO_POLICY "there is no policy %.*s"

/* --- the journal --- */
#define OLD_NEW_CLUSTER "a new cluster began with a backup, or with what a member had"
#define OLD_SUPPORT "can do" /* as in "all members can do level 4" */
#define OLD_JOURNAL_CURSOR "cursor is none of a page before"

/* --- elections --- */
#define OLD_CAMPAIGN_WAITS "a transaction does not wait, and somebody else leads"
#define OLD_ELECTED_TWICE "one transaction elects at most one leader of an election"
#define OLD_LEASE_CAMPAIGNS "the lease is that of another candidate of this election"
#define OLD_CAMPAIGN_TTL "a term of office lives as long as its lease: give either lease or ttl"
#define OLD_STALE_TERM "the token is not of the election's present term of office"

/* --- groups --- */
#define OLD_BROADCAST_SIZE "broadcasts are for groups with up to 10,000 members that are up"
#define OLD_BROADCAST_TWICE "a transaction sends one broadcast to a group"
#define OLD_SHARDS_OWNED "its shards have owners: their number changes when the members have left"
#define OLD_MEMBER_TTL "the ttl of a membership is for good: join anew, without a token"
#define OLD_JOINED_TWICE "a transaction lets a member join at most once"

/* --- keys --- */
#define OLD_DUPLICATE_KEY "duplicate key: a transaction changes a key once"
#define OLD_KEY_TTL "a key lives as long as its lease: give either lease or ttl"
#define OLD_KEY_CONDITIONS "if_match and if_exists need the key to be there, if_none_match that it is not"
#define OLD_KEY_OR_RANGE "give either a key, or a prefix, from and to"
#define OLD_ONE_TARGET "compare one of revision, version, value, exists, create_revision and lease"
#define OLD_EXISTS_RESULT "exists can only be equal or not_equal"
#define OLD_COMPARE_SIZE "compare fewer keys at once"
#define OLD_NO_KEYS "say which keys: a prefix, or from and to"
#define OLD_TXN_DELETES "a transaction deletes no more than one request may"
#define OLD_DELETE_SIZE "give a limit, and repeat while there are more"

/* --- locks --- */
#define OLD_LOCK_TTL "a lock lives as long as its lease: give either lease or ttl"
#define OLD_NO_LIMIT "a semaphore needs a limit"
#define OLD_NO_SEMAPHORE "only a semaphore has permits and a limit"
#define OLD_REENTRANT "only a lease that is named can take a lock again"
#define OLD_LOCK_WAITS "a transaction does not wait"
#define OLD_TWO_UPGRADES                                                                                     \
    "another holder waits for its upgrade already; each would wait for the other: release and take it anew"
#define OLD_TAKEOVER "on_conflict=takeover needs an owner: the one that the dead holder gave"
#define OLD_NO_NAMES "names is empty"
#define OLD_NAME_SIZE "a name has 1 to 255 bytes"
#define OLD_NAME_TWICE "a name stands twice in names"
#define OLD_SOME_HELD "ask for the others only, or release what it holds first"
#define OLD_RECIPIENT "the one it should go to does not fit beside the other holders"
#define OLD_GRANTED_TWICE "a transaction grants a lock at most once"

/* --- queues --- */
#define OLD_CLAIM_TTL "claims live as long as their lease: give either lease or ttl"
#define OLD_BACKOFF "backoff is longer than backoff_max"
#define OLD_OWN_DEAD_LETTER "a queue cannot be its own dead_letter"
#define OLD_AGING "aging can be changed while at most %d tasks are ready"
#define OLD_DEPENDENCIES "task %llu depends on others, or they on it: purge the queue first"
#define OLD_QUEUE_SIZE "it has %llu tasks, and at most %d can go with it: purge it first"
#define OLD_NO_DEPENDENCY "after: there is no task \"%.*s\""
#define OLD_TWO_STARTS "give either delay or not_before"
#define OLD_LATE_START "not_before is more than 366 days away"
#define OLD_EARLY_DEADLINE "its deadline is over before it may be claimed"
#define OLD_DEDUP_KEY "dedup and duplicate are about a key: give one"
#define OLD_DEDUP_OFF "with dedup off there are no duplicates"
#define OLD_BATCH_TASK "#%zu of the tasks: %.*s"
#define OLD_DRAINING "the queue drains: it takes no more tasks"
#define OLD_TASK_KEY "a live task has that key"
#define OLD_NO_TASKS "tasks is empty"
#define OLD_AFTER_SIZE "after has more than 10,000 ids, of all tasks together"
#define OLD_PERMANENT "what failed for good is not tried again: give permanent or retry_after"
#define OLD_PURGE_CURSOR "the cursor is not of such a purge"
#define OLD_NOT_DEAD "only tasks that are dead can be redriven"
#define OLD_REDRIVE_CURSOR "the cursor is not of such a redrive"
#define OLD_TASKS_CURSOR "the cursor is not of such a list"

/* --- schedules --- */
#define OLD_CRON_OR_EVERY "give either cron or every"
#define OLD_BAD_CRON "cron is malformed"
#define OLD_BAD_ZONE "time_zone is malformed"
#define OLD_EARLY_END "end is before start"

/* --- retries and transactions --- */
#define OLD_RESPONSE_SIZE "done; the answer was too large to be kept"
#define OLD_GRANT_ENDED                                                                                      \
    "this Idempotency-Key was granted something that is over by now; what else was done stays done: ask "    \
    "anew with another key"
#define OLD_TXN_WAIT "a transaction does not wait: leave wait out"
#define OLD_NOT_IN_TXN "an operation cannot stand in a transaction"
#define OLD_TXN_DEPTH "transactions are nested more than 4 deep"
#define OLD_TXN_CONDITION "a condition must be a query, such as lock.check or kv.compare"
#define OLD_TXN_SIZE "a transaction has at most 128 conditions and operations"
#define OLD_TXN_BLOCKS "a transaction does not wait"
#define OLD_TXN_RESULTS "the results are larger than 1.5 MiB together: read less"
#define OLD_TXN_BUDGET                                                                                       \
    "the transaction looks at or changes too much, and nothing was changed: split it, or count and list "    \
    "outside of it"

/* --- watches --- */
#define OLD_BAD_UNTIL " is no condition: "

#endif
