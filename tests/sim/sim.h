/* The simulator: the shipped code of several nodes in one thread, in a world drawn from one seed. This header
 * is what its files share; they define what the nodes see of the world (clock.h, mailbox.h, peers.h, disk.h,
 * state.h, datadir.h), chosen by the linker.
 *
 * Times are true milliseconds since the world began unless they say otherwise. */
#ifndef COORDD_TESTS_SIM_H
#define COORDD_TESTS_SIM_H

#include "api/call/mailbox.h"
#include "base/heap.h"
#include "coord/primitive/group/rows/heartbeats.h"
#include "coordd/node/context.h"
#include "coordd/node/request/pending.h"
#include "coordd/watch/watch.h"

#include <setjmp.h>

enum { NODES_MAX = 9, CLIENTS_MAX = 8, FILES_MAX = 128, STATES_MAX = 8, LOCKS = 3, ADDRESS_SIZE = 24 };

/* --- the world and its chances --- */

struct faults {                      /* of this seed; chances are in 10,000 */
    unsigned lost, doubled, delayed; /* of each packet */
    unsigned crash;                  /* at each operation of a disk */
    unsigned eio, slow;              /* at each flush */
    bool partitions, pauses, full_disks, crashes, changes, wall_jumps, drift, rot;
    uint64_t flaps;       /* number of the node whose links end and are refused now and then; 0: none */
    uint64_t slow_disk;   /* number of the node whose disk is slow until the calm; 0: none */
    bool in_order;        /* Packets do not overtake each other on a link, as in TCP. */
    bool moves;           /* nodes come back at other addresses */
    uint64_t sluggish_ms; /* each flush takes that long, and up to three times as long, in the calm too */
    bool wild_clocks;     /* beyond the bound that the promise of leases rests on: only the rest must hold */
    uint64_t log_keep_bytes;
    uint64_t pace_ms;    /* at most between two of the faults that are not drawn at each step */
    uint64_t latency_ms; /* of a packet, at most */
    uint64_t delay_ms;   /* of a delayed one, at most on top */
    uint64_t restart_ms; /* after a crash, at most */
    unsigned operators;  /* of the clients, how many change the members and move leadership */
    unsigned hunt;       /* at each turn of a leader that appends: something befalls it just then */
    unsigned storm;      /* leases that begin, and end, all at once; 0: none */
    unsigned fat;        /* bytes of meta that an acquire carries */
    unsigned clog;       /* of 100 */
    unsigned queues;     /* of 100: how much of what clients do is at task queues */
    unsigned groups;     /* of 100: of the rest, how much more than usual is at groups */
};

struct world {
    uint64_t seed, random, now_ms;
    struct faults faults;
    bool calm;                /* the liveness phase: no faults any more */
    bool is_spared;           /* The faults wait until the cluster is complete. */
    bool sweeping;            /* its end: clients finish what is left in the task queues */
    uint64_t answers_from_ms; /* what is asked from then on must be answered */
    uint64_t rise_ms;         /* Until then, the nodes support only LEVEL_FLOOR. */
    bool aimed;               /* the next fault is to hit a change of the members under way */
    uint64_t removed_ms;      /* when a removal was last asked for */
    bool disk_lost;           /* or went back in time */
    uint64_t back_id;         /* of whose disk did; 0: none */
    size_t initial_count;     /* The first nodes, which --initial-cluster lists. */
    size_t node_count, client_count;
    uint64_t fault_at_ms;
    uint64_t acked; /* newest revision that a client was told */
    bool verbose, digests;
    const char *script;   /* The option that selects a script (clients/script.h), or NULL in a random run. */
    const char *scenario; /* What a failure message calls this run, or NULL. */
    uint64_t segment_bytes; /* The size of the log's segments, if the script sets it. */
    uint64_t counts[32];    /* faults injected, by kind */
};
extern struct world world;

uint64_t draw(uint64_t below); /* 0 .. below - 1 */
bool chance(unsigned of_10000);
_Noreturn void sim_fail(const char *format, ...) __attribute__((format(printf, 1, 2)));
void sim_trace(const char *format, ...) __attribute__((format(printf, 1, 2)));

enum fault_kind {
    FAULT_LOST,
    FAULT_DOUBLED,
    FAULT_DELAYED,
    FAULT_CRASH,
    FAULT_CRASH_IN_DISK,
    FAULT_TORN,
    FAULT_EIO,
    FAULT_SLOW,
    FAULT_FULL,
    FAULT_PAUSE,
    FAULT_PARTITION,
    FAULT_WALL,
    FAULT_CHANGE,
    FAULT_LEFT,
    FAULT_DISK_LOST,
    FAULT_ROT,
    FAULT_MISDIRECTED,
    FAULT_HUNG,
    FAULT_CLOGGED,
    FAULT_WILD_CLOCKS,
    FAULT_WENT_BACK,
    FAULT_FLAPPED,
    FAULT_KINDS
};
extern const char *const fault_names[FAULT_KINDS];

#define SIM_EPOCH_MS UINT64_C(1800000000000) /* The true wall-clock time at which a run begins. */

/* --- marks: situations that a campaign must have seen --- */

#define MARKS(X)                                                                                             \
    X(LEADER_CHANGED)                                                                                        \
    X(PROPOSAL_SENT_AGAIN)                                                                                   \
    X(STREAM_GAP)                                                                                            \
    X(STREAM_DUPLICATE)                                                                                      \
    X(TORN_TAIL_CUT)                                                                                         \
    X(LOG_SUFFIX_REPLACED)                                                                                   \
    X(STATE_BEHIND_LOG)                                                                                      \
    X(SNAPSHOT_INSTALLED)                                                                                    \
    X(LOG_TRIMMED)                                                                                           \
    X(LEARNER_PROMOTED)                                                                                      \
    X(OBSERVER_PROMOTED)                                                                                     \
    X(REUSED_NAME_SPARED)                                                                                    \
    X(MEMBER_REMOVED)                                                                                        \
    X(LEADER_REMOVED)                                                                                        \
    X(NODE_JOINED)                                                                                           \
    X(TRANSFER_DONE)                                                                                         \
    X(LEASE_EXPIRED)                                                                                         \
    X(LEASE_DORMANT)                                                                                         \
    X(LEASE_WOKEN)                                                                                           \
    X(LEASE_STORM)                                                                                           \
    X(EXPIRY_ABORTED)                                                                                        \
    X(RENEWED_ON_FOLLOWER)                                                                                   \
    X(RENEWAL_REFUSED)                                                                                       \
    X(READ_ON_FOLLOWER)                                                                                      \
    X(READ_STALE)                                                                                            \
    X(GRANT_AFTER_WAIT)                                                                                      \
    X(WAIT_SURVIVED_FAILOVER)                                                                                \
    X(WAIT_TIMED_OUT)                                                                                        \
    X(CLIENT_LEFT)                                                                                           \
    X(GRANT_TAKEN_BACK)                                                                                      \
    X(NO_LEADER_ANSWERED)                                                                                    \
    X(OUTCOME_UNKNOWN)                                                                                       \
    X(SESSION_LOST)                                                                                          \
    X(DISK_FULL_SURVIVED)                                                                                    \
    X(NODE_FROZEN)                                                                                           \
    X(DIGEST_COMPARED)                                                                                       \
    X(TWO_LEADERS_OF_TERMS)                                                                                  \
    X(DISK_REPLACED)                                                                                         \
    X(ADDRESS_CHANGED)                                                                                       \
    X(RESTARTED)                                                                                             \
    X(CLUSTER_CREATED)                                                                                       \
    X(INIT_FOUND_CLUSTER)                                                                                    \
    X(INIT_CONTESTED)                                                                                        \
    X(INIT_AT_EMPTIED_MEMBER)                                                                                \
    X(UNINVITED_DIAL_REJECTED)                                                                               \
    X(RECREATED_EMPTY)                                                                                       \
    X(ANSWER_ASKED_FOR_LEASE)                                                                                \
    X(PULSE_DONE)                                                                                            \
    X(CHANGE_UNDONE)                                                                                         \
    X(REPAIRED)                                                                                              \
    X(TAIL_IN_DOUBT)                                                                                         \
    X(LOST_ENTRIES_SENT_AGAIN)                                                                               \
    X(DAMAGE_FOUND_RUNNING)                                                                                  \
    X(DAMAGE_TRIMMED)                                                                                        \
    X(DISK_HUNG)                                                                                             \
    X(LINK_CLOGGED)                                                                                          \
    X(GENERATED_GRANTED)                                                                                     \
    X(WAIT_MOVED)                                                                                            \
    X(ANSWER_REPLAYED)                                                                                       \
    X(QUERY_COMPARED)                                                                                        \
    X(EVENTS_COMPARED)                                                                                       \
    X(HISTORY_DROPPED)                                                                                       \
    X(KEYS_COUNTED)                                                                                          \
    X(SNAPSHOT_DURING_CHANGE)                                                                                \
    X(TASK_CLAIMED)                                                                                          \
    X(TASK_HANDED_TO_WAITER)                                                                                 \
    X(TASK_LOST)                                                                                             \
    X(TASK_TIMED_OUT)                                                                                        \
    X(TASK_DEAD)                                                                                             \
    X(TASK_EXPIRED)                                                                                          \
    X(TIMER_BACKLOG)                                                                                         \
    X(TASK_UNBLOCKED)                                                                                        \
    X(TASK_DEDUPLICATED)                                                                                     \
    X(TASK_GROUP_ORDERED)                                                                                    \
    X(TASK_CLAIM_LOST_TOLD)                                                                                  \
    X(TASK_COMPLETED_TWICE)                                                                                  \
    X(TASK_SWEPT)                                                                                            \
    X(MEMBER_BEAT)                                                                                           \
    X(MEMBER_BEAT_ON_FOLLOWER)                                                                               \
    X(MEMBER_GONE_TOLD)                                                                                      \
    X(MEMBER_SUSPECTED)                                                                                      \
    X(MEMBER_CLEARED)                                                                                        \
    X(MEMBER_FAILED)                                                                                         \
    X(MEMBER_HEALTH)                                                                                         \
    X(MEMBER_EJECTED)                                                                                        \
    X(BREAKER_HALF_OPEN)                                                                                     \
    X(BREAKER_CLOSED)                                                                                        \
    X(BREAKER_OPEN_AGAIN)                                                                                    \
    X(MEMBER_PROBED)                                                                                         \
    X(GROUP_GUARDED)                                                                                         \
    X(GROUPS_GUARDED_FOR_ALL)                                                                                \
    X(MEMBER_TAKEN_OVER)                                                                                     \
    X(SHARD_HANDED_OVER)                                                                                     \
    X(SHARD_LOST)                                                                                            \
    X(SHARD_LATE_ACK)                                                                                        \
    X(MEMBER_LEADS_AFTER_ANOTHER)                                                                            \
    X(BROADCAST_SATISFIED)                                                                                   \
    X(LEADER_ASKED_FOR_FOLLOWER)                                                                             \
    X(TASK_CLAIMED_FROM_ANY)                                                                                 \
    X(CLAIM_REPLAYED)                                                                                        \
    X(SCHEDULE_FIRED)                                                                                        \
    X(HOLD_GRANTED)                                                                                          \
    X(HOLD_DEADLINE_PASSED)                                                                                  \
    X(HOLD_NODE_DIED_SILENTLY)                                                                               \
    X(MAX_HOLD_REACHED)                                                                                      \
    X(HOLD_LOST)                                                                                             \
    X(HOLD_ENDED_BY_API)                                                                                     \
    X(INITIAL_STATE_TOLD)                                                                                    \
    X(OLD_DATA_REFUSED)                                                                                      \
    X(STATE_COPIED)                                                                                          \
    X(SLOW_DISK_LEFT)                                                                                        \
    X(RESTORED_BACKUP)                                                                                       \
    X(RECOVERED)                                                                                             \
    X(FENCED_ANEW)                                                                                           \
    X(SHRUNK_MEANWHILE)                                                                                      \
    X(CLOCK_SET)                                                                                             \
    X(LEASE_END_CHECKED)                                                                                     \
    X(HASTY_LEADERS)                                                                                         \
    X(TOKEN_USED)                                                                                            \
    X(TOKEN_REFUSED)                                                                                         \
    X(OLD_SECRET_USED)                                                                                       \
    X(WAITER_LOST_RIGHT)                                                                                     \
    X(STEADY_LEADER_KEPT)                                                                                    \
    X(LEADER_GONE)                                                                                           \
    X(ONCE_BEGUN_AGAIN)                                                                                      \
    X(COUNTED)                                                                                               \
    X(ZNODE_SESSION_EXPIRED)                                                                                 \
    X(ZNODE_CONNECTION_FENCED)                                                                               \
    X(ZNODE_MULTI_ROLLED_BACK)                                                                               \
    X(ZNODE_TTL_PASSED)                                                                                      \
    X(LATCH_OPENED)                                                                                          \
    X(BARRIER_OPENED)                                                                                        \
    X(BARRIER_BROKEN)                                                                                        \
    X(COMMITTED)                                                                                             \
    X(ABORTED)                                                                                               \
    X(BREAKER_OPENED)                                                                                        \
    X(LIMIT_WAITED)                                                                                          \
    X(DONE_ON_EXPIRE)                                                                                        \
    X(OFFER_CONFIRMED_BY_LEADER)                                                                             \
    X(OFFER_CONFIRMED_UNASKED)                                                                               \
    X(OFFER_CONFIRMED_ON_REQUEST)                                                                            \
    X(OFFER_TAKEN_LATER)                                                                                     \
    X(NODE_DIED_AFTER_HANDOFF)                                                                               \
    X(RENEWAL_DELEGATED)                                                                                     \
    X(RECEIPT_SENT)                                                                                          \
    X(TTLS_SENT_IN_ADVANCE)                                                                                  \
    X(FOLLOWER_IDLE)                                                                                         \
    X(HANDED_ON)                                                                                             \
    X(COMMIT_RETRIED)                                                                                        \
    X(COMMIT_SURVIVED_CRASH)                                                                                 \
    X(COMMIT_AWAITED)                                                                                        \
    X(LARGE_WORK)                                                                                            \
    X(COMMIT_STAGED)                                                                                         \
    X(LASTING_FAULT_SURVIVED)                                                                                \
    X(FULL_CLUSTER_RECOVERED)                                                                                \
    X(LINKS_SATURATED)                                                                                       \
    X(OLD_TAILS_DIFFER)                                                                                      \
    X(OLD_TAIL_REPLACED)                                                                                     \
    X(OLD_ENTRY_COMMITTED_LATE)                                                                              \
    X(OLD_STATE_SKIPPED_BY_SNAPSHOT)                                                                         \
    X(OLD_LEASE_RENEWED)                                                                                     \
    X(OLD_DISK_RECOVERED)                                                                                    \
    X(OLD_BACKUP_RESTORED)                                                                                   \
    X(REJECTED_BELOW_FLOOR)                                                                                  \
    X(FLOOR_REACHED_WITHOUT_MEMBER)                                                                          \
    X(SAVE_HELD)                                                                                             \
    X(FLUSHED_BESIDE)

enum mark {
#define X(name) MARK_##name,
    MARKS(X)
#undef X
        MARK_COUNT
};
extern uint64_t marks[MARK_COUNT];
void mark(enum mark which);

/* --- a node's surroundings --- */

struct sim_write { /* since the last flush */
    uint64_t offset;
    size_t size;
    uint8_t *before; /* what was there */
};
struct sim_file {
    char path[96];
    bool used, linked; /* linked: it has its name; else only open descriptors hold it */
    unsigned opens;
    uint8_t *data;
    size_t size;
    struct sim_write *writes;
    size_t write_count;
};

struct sim_flush { /* beside the turns */
    int file;
    uint64_t began_ms, until_ms; /* 0: none is under way */
};

struct state_file { /* See world/capacity.h. */
    uint64_t bytes, used_bytes;
    uint64_t rows_bytes; /* What used_bytes will be when no changes are staged. */
    uint64_t staged_bytes;
    uint64_t pinned_bytes; /* Replaced pages that the open views may read. */
    unsigned pieces;       /* The commits that the staged changes still need. */
    unsigned views;
};

struct sim_image { /* a state's directory */
    char path[64];
    bool used;
    struct state_file file;
    struct rows *committed, *synced;
    struct state_mark committed_mark, synced_mark;
    struct state *committing; /* the open state, while it has a commit in progress */
};

struct sim_node {
    unsigned number;
    bool present;     /* it is to run: restarted when it ends */
    bool joins;       /* It has --join instead of --initial-cluster. */
    bool observes;    /* It joins as an observer. */
    bool went_back;   /* its disk is as it was a while ago */
    bool rotten;      /* Its data was damaged, and it has not recovered yet. */
    char damaged[96]; /* The damaged file, or "". */
    bool state_damaged;
    bool lost_tail;                        /* The next start may lack the last record of the log. */
    uint64_t lost_term;                    /* Leaders up to this term may have counted that record. */
    uint64_t connected_ms;                 /* When it started without that record. */
    char report[DAMAGE_TEXT_SIZE];         /* What the last process passed to damage_found, or "". */
    struct node *node;                     /* NULL: down */
    uint64_t id, up_at_ms;                 /* restart then */
    uint64_t former_id;                    /* The ID of the previous member of this name, or 0. */
    uint64_t died_ms;                      /* The last process wrote until this time. */
    uint64_t offset_ms, rate_ppm, wall_ms; /* its clocks */
    uint64_t run_at_ms, lag_ms;            /* next turn; time spent in this one */
    uint64_t busy_until_ms;                /* its last turn takes until then */
    uint64_t paused_until_ms;
    uint64_t full_until_ms; /* Until then, another program takes all space that becomes free. */
    uint64_t foreign_bytes, foreign_until_ms; /* The files of other programs. */
    uint64_t flush_ms;                        /* Every flush takes this much longer. */
    bool took_input, eio;
    jmp_buf death;
    char name[16], address[ADDRESS_SIZE], data_dir[16];
    char initial_cluster[400], join[ADDRESS_SIZE]; /* of its command line */
    unsigned moves;                                /* how often it has had another address */
    unsigned identities; /* How often peers_identify has closed all of its connections. */
    /* mailbox */
    CHAIN(, taken_call) unanswered; /* the calls that the node has not responded to (judges/judge_calls.h) */
    struct call_chain calls;
    struct notice_chain notices;
    /* peers */
    struct peers_identity identity;
    uint64_t process;
    struct {
        uint64_t node; /* 0: whoever is there */
        char address[ADDRESS_SIZE];
    } targets[PEERS_TARGETS_MAX];
    size_t target_count;
    char advertise[ADDRESS_SIZE];
    uint64_t greet_at_ms;
    struct peer_frame_chain frames;
    struct arena inbox, taken;
    bool cut[NODES_MAX + 1];                  /* nothing gets from here to there */
    uint64_t clogged_until_ms[NODES_MAX + 1]; /* what goes from here to there waits so long */
    /* storage */
    struct sim_file files[FILES_MAX];
    struct sim_flush flush;
    struct sim_image images[STATES_MAX];
    /* what it was last seen as */
    uint64_t seen_applied, seen_term, seen_base, seen_change;
    uint64_t seen_session, seen_leadership;
    bool seen_leader, seen_expiring;
};
extern struct sim_node nodes[NODES_MAX + 1]; /* from 1 */
extern struct sim_node *sim_current;

enum death { DEATH_NONE, DEATH_CRASH, DEATH_FATAL, DEATH_EXIT };
_Noreturn void sim_die(enum death how);
uint64_t sim_local_ms(const struct sim_node *sim);  /* true time within its turn */
uint64_t node_clock_ms(const struct sim_node *sim); /* its CLOCK_BOOTTIME */

bool sim_is_member(const struct sim_node *sim); /* as the leader has it */
const struct raft_config *sim_config(void);     /* the same; NULL: nobody leads */
void sim_died(struct sim_node *sim, enum death how);
void sim_step(void); /* Advances the time to the next event, and runs everything that is due then. */
void sim_step_until(uint64_t limit_ms); /* The same, but the time does not pass limit_ms. */
void sim_open_nodes(void);
void sim_wipe(struct sim_node *sim);          /* its machine has an empty disk */
void sim_forget_member(struct sim_node *sim); /* Its ID and its data will never be used again. */

/* --- faults.c --- */

void faults_draw(void);  /* which ones this life has */
void faults_begin(void); /* Schedules the first fault, and decides whether it waits for the cluster. */
uint64_t faults_rise_ms(void);
void faults_one(void);
void faults_hunt(struct sim_node *leader);
bool faults_voter_lost(void);
void faults_calm_down(void);

void network_step(void); /* delivers what is due */
uint64_t network_next_ms(void);
void network_unthrottle(void); /* Removes the limits of all links, also for the frames in their queues. */
void network_forget(struct sim_node *sim);
void network_died(const struct sim_node *sim); /* before its process is forgotten */
/* Draws the duration of a commit of the state. */
uint64_t disk_commit_ms(void);
/* Blocks the current node. The watchdog ends it if that takes too long. */
void disk_block(uint64_t ms);
void disk_crash(struct sim_node *sim);
void disk_wipe(struct sim_node *sim);
/* Makes the files durable that the node leaves to the write-back of the kernel. */
void disk_write_back(struct sim_node *sim);
bool disk_copy(struct sim_node *sim, struct sim_file to[FILES_MAX]);
/* Schedules a turn for the end of each commit that is in progress. */
void store_wake(struct sim_node *sim);
/* Ends the stall of any commit in progress, which would otherwise outlast the faults. */
void store_calm_down(struct sim_node *sim);
void store_crash(struct sim_node *sim);
/* Writes the log and the empty state of the current node. */
bool store_create(struct raftlog_creation *creation, char *error, size_t error_size);
void store_wipe(struct sim_node *sim);
void store_copy(const struct sim_image from[STATES_MAX], struct sim_image to[STATES_MAX]);
void mailbox_crash(struct sim_node *sim);

/* --- past.c --- */

void past_copy(struct sim_node *sim);  /* of its disk as it is now; the newest one counts */
struct sim_node *past_candidate(void); /* whose disk may go back now; NULL: nobody's */
void past_put_back(void);              /* while that node is down */

/* --- anew.c --- */

bool anew_lived(void); /* true in a process of its own, whose life is over now */
bool anew_has_begun(void);
bool anew_takes(const struct call *calls); /* answers; false: they are for the usual clients */

/* --- changes.c --- */

void changes_turn(struct sim_node *sim); /* after each of its turns */
bool changes_shrink(void);               /* in this life members only leave */
struct sim_node *changes_leaver(void);   /* who is to be removed next; NULL: nobody */
void changes_calm(void);                 /* just before the calm */

/* --- clients and the judge --- */

void clients_open(void);
void clients_step(void);
uint64_t clients_next_ms(void);
void clients_node_died(struct sim_node *sim);
void clients_stop(void); /* no new requests */
bool clients_stopped(void);
bool clients_idle(void);
size_t clients_succeeded(void);
void clients_answer(struct call *call);

void streams_node_died(struct sim_node *sim);
void readers_answer(struct call *call); /* of a stream */
bool readers_arrived(void);             /* at what clients were told */
void readers_end(void);

/* `ttl_ms`: of the claim that it asks for, if any. */
struct call *workers_call(unsigned number, uint64_t *ttl_ms);
struct call *workers_sweep(unsigned number);
void workers_answered(unsigned number); /* well or not: it goes on with the next */
/* from_ms: since when what it was promised counts. */
void workers_told(unsigned number, const struct call *call, uint64_t from_ms, uint64_t ttl_ms);

/* --- members.c --- */

/* `ttl_ms`: of the membership that it asks for, if any. */
struct call *members_call(unsigned number, uint64_t *ttl_ms);
/* from_ms: when it was sent; follower: to a node that did not lead. */
void members_told(unsigned number, const struct call *call, uint64_t from_ms, bool follower);
void members_entry(const struct apply *apply);
/* crowd.c: many small groups that fall silent together. */
struct call *crowd_call(void);
void crowd_entry(const struct apply *apply);

/* --- judge_group.c --- */

void judge_group_entry(const struct apply *apply, const struct command *command);
size_t judge_group_up(void); /* members that are neither failed nor left */

/* hasty.c: leaders change faster than leases end. */
void hasty_draw(struct faults *faults);
void hasty_step(void); /* between turns */

/* handoffs.c: runs the script of `sim --handoffs`. */
void handoffs_run(void);

/* --- judge_access.c --- */

void judge_access_entry(const struct apply *apply, const struct command *command);
/* Whether this entry ended a wait whose client lacked its right at some time during the wait. */
bool judge_access_interrupted(uint64_t index);

/* --- judge_small.c --- */

void judge_small_entry(const struct apply *apply);

/* --- judge_commit.c --- */

void judge_commit_entry(const struct apply *apply, const struct command *command);

/* --- judge_time.c, judge_unanswered.c: after each turn, and of each entry --- */

void judge_time_turn(const struct sim_node *sim);
void judge_time_entry(const struct raft_entry *entry, uint64_t time_ms);
void judge_time_set(const struct raft_entry *entry, const struct command *command); /* it was applied */
/* By how much the time of day was ahead of that of entries: the nth of all such spans; false: none. */
bool judge_time_ahead(size_t nth, uint64_t *ahead_ms);
void judge_elections(const struct sim_node *sim);                   /* after each of its turns */
void judge_elections_gone(const struct sim_node *sim, uint64_t id); /* it is told that this one is gone */
void judge_unanswered(const struct sim_node *sim);

/* --- view.c --- */

struct slice view_text(const struct record *shape, const void *data, const char *name);
bool view_bool(const struct record *shape, const void *data, const char *name);
uint64_t view_number(const struct record *shape, const void *data, const char *name);
struct list view_list(const struct record *shape, const void *data, const char *name);
const struct record *view_item(const struct record *shape, const char *name); /* of a list, or a record */
const void *view_record(const struct record *shape, const void *data, const char *name);
uint64_t view_id(const struct record *shape, const void *data, const char *name); /* of a task */
void make_args(struct setting *setting, const char *line);
struct call *make_call(const char *operation, const char *line);

void witness_turn(struct sim_node *sim); /* after each of its turns, once it belongs to a cluster */
void witness_gone(const struct sim_node *sim, uint64_t id); /* it will be told that this one is gone */
void witness_died(struct sim_node *sim);                    /* before its process is forgotten */
void witness_arriving(const struct sim_node *sim, unsigned from);
void witness_wiped(struct sim_node *sim);
void witness_said(const struct sim_node *from, struct slice body);                /* a frame that leaves */
void witness_applied(const struct sim_node *sim, const struct raft_entry *entry); /* the first of its index */

void judge_open(void);
void judge_begin_at(
    uint64_t index);        /* The cluster has been created, and its log continues after this index. */
uint64_t judge_first(void); /* That index. */
void judge_node(struct sim_node *sim);    /* after each of its turns */
void judge_applied(struct sim_node *sim); /* before its answers leave: it may die later in the turn */
void judge_told(uint64_t number, const struct call *call, uint64_t acked_before);
void judge_promise(uint64_t lease, uint64_t until_ms);
/* Compared when the judge is in the same state; time_ms: at which it was read. */
void judge_query(const struct call *call, uint64_t time_ms);
/* Nothing that it reads was told of since then, if it was answered so. */
void judge_unchanged(const struct call *call, uint64_t since);
void judge_denied(uint64_t number); /* "nothing was changed" */
void judge_end(void);
uint64_t judge_last(void);
uint64_t judge_draw_revision(void); /* One that a client can know. */
size_t judge_leases(void);          /* of clients, that are there now */

/* --- judge_queue.c --- */

struct left_task {
    const char *limited_group; /* Its task group if that may have a pause or limit, or NULL. */
    const char *queue;
    uint64_t id, state, due_in_ms; /* due: scheduled for then */
    bool held_up;                  /* it needs a task that did not succeed, and was told to wait */
};
/* What the judge asks of its own replica; in the arena of the judge. */
const struct answer *judge_ask(const char *operation, const char *line);
struct rows *judge_rows(void);
uint64_t judge_time_ms(void); /* of the newest entry */
void judge_queue_entry(struct apply *apply, const struct command *command);
bool judge_queue_left(struct left_task *left); /* some task that is not over; false: there is none */
size_t judge_queue_count(void);                /* of them */
void judge_queue_trace(void);                  /* those that are not over */
void judge_queue_end(void);

#endif
