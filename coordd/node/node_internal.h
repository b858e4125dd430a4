/* What the files of the node share: node.c (the turn), applying.c, dispatch.c (what came from the peers),
 * requests.c (requests and notices), read_index.c (what only the leader can tell), leader_tasks.c (what the
 * node proposes by itself), session.c, digests.c, levels.c, runs.c (data that went back), stamps.c (the time
 * of entries), leadership.c (leadership and leases), members.c (the cluster itself), addresses.c (where the
 * members are), snapshot_sender.c (snapshots), backups.c, notes.c (for the journal), bootstrap.c (a node
 * without a cluster), startup.c (start), zone_updates.c (newer rules of time zones). */
#ifndef COORDD_NODE_INTERNAL_H
#define COORDD_NODE_INTERNAL_H

#include "base/map.h"
#include "coord/primitive/group/heartbeats.h"
#include "coord/primitive/lease/lease_clock.h"
#include "coord/primitive/cluster.h"
#include "coord/primitive/journal.h"
#include "coordd/node/time/clocks.h"
#include "coordd/node/leader/contacts.h"
#include "coordd/node/digests.h"
#include "coordd/node/cluster/foreign_peers.h"
#include "coordd/node/request/jwt_callers.h"
#include "coordd/node/node.h"
#include "coordd/peers/peers.h"
#include "coordd/node/request/pending.h"
#include "coordd/node/request/proposals.h"
#include "coordd/node/readiness.h"
#include "coordd/node/disk/saving.h"
#include "coordd/node/disk/snapshot_transfer.h"
#include "coordd/watch/watch.h"
#include "coordd/node/wire.h"
#include "coordd/node/leader/zone_updates.h"
#include "storage/snapshot.h"
#include "storage/state_copy.h"

#ifndef DIGEST_ENTRIES /* the simulator's lives are short: it says less of each */
#define DIGEST_ENTRIES 1024
#define KEPT_ENTRIES 1024              /* applied ones in memory, for members that are a little behind */
#define APPEND_BYTES_MAX (1024 * 1024) /* of entries in one message */
#define APPLY_ENTRIES SIZE_MAX         /* in one turn: it ends by time */
#endif
#ifndef INCARNATION_MS
#define INCARNATION_MS 600000 /* after that another run begins: copies made before are noticed */
#endif
#ifndef APPLY_ENTRIES
#define APPLY_ENTRIES 2 /* its turns take no time */
#endif

enum {
    SESSION_TTL_MS = 10000,
    PROPOSED_BYTES_MAX = 2 * 1024 * 1024,
    HELD_MAX = 65536 /* requests that wait for a leader */
};

/* Step 4 of lib/coord/primitive/lease/README.md: a lease is due; what the api threads had already received is
 * drained; a quorum confirms a round that began after that; only then is the expiry proposed. */
enum expiry_stage { EXPIRY_IDLE, EXPIRY_DRAINING, EXPIRY_CONFIRMING, EXPIRY_READY };

/* What the rows have for the leader to do. They are what the applied entries made: after `applied` it is the
 * same each time. */
struct leader_work {
    bool known, deferred;
    uint64_t applied, timer_ms;
};

struct expiry {
    enum expiry_stage stage;
    uint64_t by_ms;  /* leases due by then */
    uint64_t number; /* of the barrier */
    size_t awaited;  /* barrier notices still to come */
    uint64_t round;
    uint64_t index;    /* of the newest entry: the next comes when it is applied here */
    uint64_t after_ms; /* and not before: others write between */
};

/* Transitions of members are proposed as expiries are, after a round that began when they fell due: who is
 * cut off from the others suspects nobody. One proposal at a time. */
struct observations {
    uint64_t round, by_ms; /* round 0: none is awaited */
    bool confirmed;        /* and what was heard before it is taken in */
    uint64_t index;        /* of the newest proposal */
    uint64_t after_ms;     /* not before: others write between, or one failed */
};

/* --- questions to the leader (read_index.c) --- */

enum read_request_kind {
    READ_CALL,       /* a query or renewal of a client */
    READ_UNRESOLVED, /* an answer that names leases */
    READ_SESSION,    /* the renewal of this node's session */
    READ_REMOTE,     /* of another node, when this one leads */
    READ_REMOTE_CALL /* a query of another node's client that only the leader answers */
};

/* Answered by a read round that begins after it came: here when this node leads, else by the leader.
 */
struct read_request {
    struct read_request *next;
    enum read_request_kind kind;
    uint64_t number;
    struct call *call;                 /* READ_CALL */
    struct unresolved *unresolved;     /* READ_UNRESOLVED */
    uint64_t from, remote_number;      /* READ_REMOTE, READ_REMOTE_CALL */
    const struct operation *operation; /* READ_REMOTE_CALL */
    const void *args;
    uint64_t came_ms;       /* a renewal counts from here */
    uint64_t give_up_ms;    /* renewals: a third of the shortest TTL; 0: not known yet */
    uint64_t round;         /* as leader: the round that answers it; 0: not begun */
    uint64_t sent_ms;       /* to the leader, last; 0: not sent */
    uint64_t first_sent_ms; /* the answer may be to the first of several sendings */
    bool renews;
    uint64_t *leases, *lefts_ms; /* asked, told */
    struct slice *notes;         /* that go with the leases */
    bool *announced;             /* On the leader, whether the round announces the lease (contacts.h). */
    size_t count;
    struct answer *answer; /* of the leader, to a call that only it answers; index: its revision */
    bool told;
    uint64_t index; /* told: the state must have this */
    struct arena arena;
};

struct read_index {
    struct read_request *first, **end;
    struct map by_number; /* those sent to the leader */
    uint64_t last_number;
};

void read_index_open(struct read_index *questions);
void read_index_add_call(struct node *node, struct call *call);
void read_index_renew_session(struct node *node);
void read_index_send(struct node *node);    /* before the output: rounds, and frames to the leader */
void read_index_respond(struct node *node); /* after apply: all that can be answered */
void read_index_restart(struct node *node);
void read_index_client_gone(struct node *node,
                            uint64_t number); /* the client of that call is gone: it is not to wait */
void read_index_reject(struct node *node, enum outcome outcome, const char *detail, bool all);
uint64_t read_index_next_ms(const struct node *node);
void read_index_receive(struct node *node, uint64_t from, const struct wire_read_index *wire);
void read_index_receive_reply(struct node *node, const struct wire_read_index_reply *told);
/* A query that only the leader answers, of another node's client; and the answer. */
void read_index_receive_call(struct node *node, uint64_t from, const struct operation *operation,
                             const struct wire_call *wire);
bool read_index_receive_response(struct node *node,
                                 const struct wire_answer *answer); /* false: the answer is to none of them */
void read_index_free(struct read_index *questions);

/* --- the cluster itself (members.c), and operations on it (cluster_admin.c) --- */

#define MEMBERS_REMOVED "this node was removed from the cluster"

struct members {
    bool follows;
    uint64_t followed_index, followed_term; /* of the configuration that the links follow */
    bool was_member;                        /* this node, in a configuration that it has seen */
    uint64_t
        removed_index; /* a committed configuration that does not hold this node, as others say; 0: none */
    bool says_removed;
    bool founds;         /* this process has founded the cluster, which has had no leader yet */
    uint64_t hurried_ms; /* to have one */
};

void members_greeted(struct node *node, const struct peer_frame *frame);
void members_join(struct node *node, uint64_t from, const struct wire_join *join);
void members_notify_if_removed(struct node *node, uint64_t to); /* if it is so */
void members_receive_removed(struct node *node, const struct wire_removed *removed);
bool members_removed(const struct node *node); /* this node was a member, and is none for good */
void members_tick(struct node *node);          /* links, promotions, addresses; before the output */
const char *node_member_name(const struct node *node, uint64_t id); /* "" unknown */
/* What is missing, for people; valid until the turn ends. */
const char *members_missing(struct node *node);

/* --- where the members are (addresses.c) --- */

struct known_address { /* of a member, beside what the configuration says */
    uint64_t node;
    char said[RAFT_ADDRESS_SIZE];   /* by itself, when it greeted */
    char told[RAFT_ADDRESS_SIZE];   /* by another member */
    char config[RAFT_ADDRESS_SIZE]; /* by the configuration, when it was last looked at */
};

struct addresses {
    struct raft_config named; /* by --initial-cluster: names and addresses, no ids */
    struct known_address known[RAFT_MEMBERS_MAX];
    uint64_t change_index; /* of the configuration that was looked at */
    bool changed;          /* something of it, since the links last followed it */
    bool seeks;            /* no leader is found: --join is dialled, too */
    uint64_t told_ms;
};

/* The flags, at every start; false with one line for the operator in error. */
bool addresses_read(struct node *node, char *error, size_t error_size);
const char *addresses_named(const struct node *node, const char *name); /* by --initial-cluster, or NULL */
const char *addresses_advertised(const struct node *node, uint64_t member); /* by itself, or "" */
void addresses_greeted(struct node *node, uint64_t from, const char *address);
void addresses_receive(struct node *node, const struct wire_addresses *told);
void addresses_broadcast(struct node *node);
bool addresses_changed(struct node *node); /* since it was last asked */
size_t addresses_all(const struct node *node, struct peers_target targets[PEERS_TARGETS_MAX]);

/* An operation on the cluster under way: it waits for its entry, for a transfer, or for the leader's answer.
 */
struct cluster_request {
    struct cluster_request *next;
    const struct operation *operation;
    struct call *call;            /* of a client here; NULL: of another node, or of this one itself */
    uint64_t from, remote_number; /* of another node; from 0: nobody waits for the answer */
    const void *args;             /* in the call's arena, or for this turn only */
    uint64_t number;              /* passed on to the leader under this one; 0: not */
    uint64_t passed_to;
    uint64_t index, term;      /* its entry; 0: none */
    struct raft_member member; /* whom the change is about, as it will be */
    bool removes;
    uint64_t transfers_in; /* the term in which leadership is being handed over; 0: it is not */
    uint64_t since_ms;
};
struct cluster_admin {
    struct cluster_request *first;
    uint64_t last_number;
};

void cluster_admin_take(struct node *node, struct call *call);
void cluster_admin_own(struct node *node, const struct operation *operation, const void *args);
void cluster_admin_receive(struct node *node, uint64_t from, const struct wire_call *wire);
void cluster_admin_receive_response(struct node *node, const struct wire_answer *answer);
void cluster_admin_applied(struct node *node, const struct raft_entry *entry);
void cluster_admin_tick(struct node *node);
void cluster_admin_end(struct node *node, enum outcome outcome);

/* --- members that are too far behind for the log (snapshot_sender.c) --- */

struct snapshot_sender {
    struct snapshot *snapshot; /* the one being written or sent */
    uint64_t wanted_ms;        /* when somebody last needed it */
    uint64_t failed_ms;        /* when one could not be made; 0: never */
    struct transfer transfers[RAFT_MEMBERS_MAX];
    size_t transfer_count;
    struct snapshot_intake *intake; /* the one being received */
    uint64_t intake_from, intake_term, intake_index, intake_log_term, intake_next;
    uint64_t intake_moved_ms;
    bool whole; /* it is complete and takes over at the next turn */
};

/* Of the last committed state. NULL, with why in error; none: try again in another turn. */
struct snapshot *snapshot_sender_begin(struct node *node, char *error, size_t error_size);
void snapshot_sender_send(struct node *node); /* before the output */
void snapshot_receiver_chunk(struct node *node, uint64_t from, const struct wire_chunk *chunk);
void snapshot_sender_acknowledged(struct node *node, uint64_t from, const struct wire_chunk_taken *taken);
void snapshot_receiver_install(
    struct node *node); /* before anything is fed to the core: the state received takes over */
uint64_t snapshot_sender_next_ms(const struct node *node);
/* The log may be trimmed up to `index` at most, as far as snapshots under way are concerned. */
uint64_t snapshot_sender_keep(const struct node *node, uint64_t index);
void snapshot_sender_close(struct node *node);

/* --- backups (backups.c) --- */

struct backup_download { /* a backup that the api sends; its client sets the pace */
    struct backup_download *next;
    uint64_t number; /* of its call */
    int file;        /* the node's descriptor */
};
struct backups {
    struct call *first;        /* those who wait for one */
    struct snapshot *snapshot; /* being written, for the first of them */
    bool unwanted;             /* it goes as soon as it is not written any more */
    struct backup_download *given;
};

/* The read is done: takes the call if it is for a backup, and not before a revision that is still to come. */
bool backups_take(struct node *node, struct call *call);
void backups_write(struct node *node);
void backups_restart(struct node *node); /* the state that it was of goes */
void backups_client_gone(struct node *node,
                         uint64_t number); /* the client of that call has all, or went away */
void backups_refuse(struct node *node, enum outcome outcome); /* all */
uint64_t backups_next_ms(const struct node *node);
void backups_close(struct node *node);

/* --- access control (admission.c) --- */

struct authorization {
    bool on;
    bool metrics_protected;
    uint64_t changed;             /* the newest entry that changed what somebody may do */
    bool begun, proposed, warned; /* since this start, for this node's admin token */
    struct admin_ids admins;      /* The admin tokens that this node accepts. */
    uint64_t compared_session;    /* The session in which they were last compared with the state, or 0. */
};

/* --- what each node can do, and the cluster with it (levels.c) --- */

enum { PEER_INFO_MAX = 2 * RAFT_MEMBERS_MAX, VERSION_SIZE = 32 };

struct peer_info { /* of another node, since its last greeting; its clock, since it was first heard */
    uint64_t node;
    uint64_t greeted_ms;
    uint64_t level;    /* the most that it can do; 0: it has not said */
    uint64_t cluster;  /* the cluster's level, as it knows it */
    bool differs;      /* it has other operations or fields at that level: another build than it says */
    uint64_t flush_ms; /* see struct wire_about */
    bool full;
    struct peer_clock clock;
    char version[VERSION_SIZE];
};

struct levels {
    struct peer_info heard[PEER_INFO_MAX]; /* members, and nodes that want to be */
    uint64_t began_ms, told_ms; /* when the members were first, and last, told what this node can do */
    uint64_t cluster;           /* the cluster's level when this was last looked at */
    uint64_t tables;            /* level_tables of it */
    uint64_t change_index,
        settles_ms;                /* the newest change of members; as leader: what it ends is over then */
    uint64_t raised_in, raised_to; /* this leader's newest proposal: its term, and the level */
    struct call *waiting, **waiting_end; /* for the level to rise, which nobody holds back */
};

/* --- whether a node's data went back in time (runs.c) --- */

struct voters { /* of a configuration */
    uint64_t ids[RAFT_VOTERS_MAX];
    size_t count;
};

struct incarnation_report {   /* what another node has said since this one began */
    bool old;                 /* it is of version 0.1.0, which knows no runs */
    bool heard;               /* which run of this node it knows; it vouches for this node */
    struct incarnation known; /* that run */
    struct voters voters;     /* by its configuration */
};

struct incarnation_state {
    struct incarnation_file file;
    struct incarnations runs;
    struct incarnation_report words[INCARNATION_PEERS_MAX]; /* of those in runs.met */
    struct voters voters;                                   /* as the others were told last */
    uint64_t told_ms;                                       /* when; 0: not yet, or it is time again */
    uint64_t began_ms;   /* the newest of this process's runs; 0: none yet */
    uint64_t nonce;      /* of this process, in relayed requests; 0: none was sent yet */
    uint64_t refused_ms; /* since then, because another process is this node; 0: it is not */
};

/* --- the disk: how well it is (disk_health.c), and giving room back to it (compacting.c) --- */

enum { FLUSHES_KEPT = 15 };
struct disk_health {
    uint64_t took_us[FLUSHES_KEPT], flushes; /* the newest ones; how many there were */
    uint64_t median_ms;
    uint64_t turned_ms;           /* since then the median speaks against `slow`; 0: it does not */
    bool slow, full, map_full;    /* `full` includes a full memory map of the state */
    bool map_critical;            /* see struct state_space */
    uint64_t full_ms;             /* since then `full` is what it is */
    uint64_t handed_ms, given_ms; /* when it last tried to hand over for that; was asked to lead; 0: never */
};
struct compacting {
    struct state_copy *copy; /* NULL: none is made */
    uint64_t look_ms;        /* next look at whether one is worth it */
};

/* --- what the journal is told (notes.c) --- */

struct journal_writer {
    uint64_t second_ms, count; /* in the second that began then */
    bool leaving;              /* journal_writer_self_removal */
};
struct candidacy {              /* for election, last */
    const char *why;            /* NULL: it has not, or has led since */
    uint64_t leader, silent_ms; /* who led before, 0: nobody; and for how long it was not heard */
};

/* --- the node --- */

struct bootstrap;
struct restore_origin;

struct node {
    struct node_settings settings;
    struct datadir *directory;
    struct datadir_contents contents;
    struct rows *rows;
    struct raft *raft; /* NULL while it belongs to no cluster */
    struct bootstrap *bootstrap;
    struct raftlog_identity identity;
    struct peers *peers;
    struct pending *pending;
    struct watches *watches;
    struct lease_clock *leases;
    struct heartbeats *heartbeats;
    struct arena arena;    /* one entry's, or one query's */
    struct arena turn;     /* one turn's */
    struct buffer payload; /* of the command being proposed, the frame being sent */

    uint64_t now_ms;     /* when this turn's world was gathered */
    uint64_t saved_ms;   /* when this turn's save was done: its answers leave then, perhaps much later */
    uint64_t opened_ms;  /* when this process began */
    uint64_t stamped_ms; /* as leader: the newest time stamped on an entry */
    uint64_t paced_ms, paced_at_ms; /* stamps.c: the time of entries at that of this node's; 0: not known */
    bool paced_by_wall; /* it began with the wall clock of this node, which has followed nobody since */
    struct own_clock clock;
    uint64_t applied, applied_term;       /* the newest entry's index and term */
    uint64_t applying_ms;                 /* spent on it in this turn */
    size_t large_bytes;                   /* of large entries, since the state was last committed */
    uint64_t behind_since_ms;             /* since then something committed is not applied; 0: all is */
    uint64_t current_ms;                  /* all that was committed by then is applied, as far as was heard */
    uint64_t next_index, next_current_ms; /* and by then, once this entry is */
    uint64_t unable_since_ms;             /* no leader is known since then; 0: one is */
    struct raft_status status;            /* as of the last look in this turn */

    struct proposals proposals;
    struct read_index questions;
    struct call *stale, **stale_end; /* reads of this node's own state, until there is room for answers */
    struct members members;
    struct addresses addresses;
    struct cluster_admin cluster_admin;
    struct snapshot_sender snapshot_sender;
    struct backups backups;
    struct levels levels;
    struct authorization admission;
    struct jwt_callers jwt_callers;
    struct incarnation_state running;
    struct saving saving;
    struct disk_health disk;
    struct compacting compacting;
    struct readiness readiness;
    struct foreign_peers foreign_peers;
    struct lease_handoff handing_over;
    struct contacts contacts;

    uint64_t session, session_nonce, session_asked_ms, session_renewed_ms, session_since_ms;
    uint64_t session_until_ms;       /* until then the leader keeps it, as far as this node has heard */
    uint64_t session_shown;          /* to those who hold something by it */
    uint64_t leader_term;            /* 0: it does not lead */
    uint64_t leader_seen, term_seen; /* to notice a change */
    uint64_t leader_gone;            /* whose process has ended; 0: another one is known since */
    enum raft_role role_seen;
    const char *hands_over; /* as leader, why; NULL: it does not */
    struct candidacy stood;
    struct journal_writer notes;
    struct expiry expiry;
    struct observations observing;
    size_t deferred_out, deferred_burst;
    uint64_t deferred_ms;             /* spent on applying the newest of them */
    uint64_t timer_index, timer_term; /* newest entry proposed for timers, and its term */
    struct leader_work duties;
    struct digests digests;
    struct zone_updates zones;

    struct raft_output output;
    bool save_blocked; /* the disk was full: output is still to be saved */
    bool stopping, stopped, commit_blocked, hurry, handed_over;
    bool crowded; /* in this turn some read had to wait */
    uint64_t stopping_ms;
    uint64_t flush_us;       /* of the log, last: beyond what writing its bytes takes */
    uint64_t committed_ms;   /* when the state was last committed, or that was last tried */
    uint64_t commit_took_ms; /* and how long it took */
    struct node_view view;
};

/* Many large answers lie with the api threads: reads wait until they have left. */
static inline bool node_is_crowded(struct node *node)
{
    bool crowded = answers_pile_up();
    node->crowded |= crowded;
    return crowded;
}

/* requests.c */
void requests_open(struct node *node);
void requests_calls(struct node *node, struct call *calls);
/* Gives those back that say that a client is gone: they are for requests_gone, after the calls. */
struct notice *requests_notices(struct node *node, struct notice *notices);
void requests_gone(struct node *node, struct notice *gone);
void requests_again(struct node *node, struct call *calls); /* reads that are to be run once more */
void requests_refuse_all(struct node *node, enum outcome outcome, const char *detail);
void requests_hold(struct node *node); /* refuses what has waited too long for a leader */

/* leader_tasks.c */
void leader_tasks_propose(struct node *node);
void leader_tasks_confirmed(struct node *node); /* after the answers: the rounds of what it decides */
uint64_t leader_tasks_next_ms(struct node *node);

/* session.c */
enum { SESSION_ORDER_LEVEL = 2 /* from then on all members make nonces as session.c says */ };
void requests_keep_session(struct node *node);
bool session_is_late(const struct node *node); /* asked for in vain as long as requests are held */
#define NO_SESSION_DETAIL "it has not caught up with the cluster yet: ask another node"
void session_renewed(struct node *node, uint64_t session, uint64_t until_ms);
void session_publish(struct node *node); /* to streams that hold something: after it may have changed */
/* The nonce asks for the session after that one. */
bool session_follows(uint64_t nonce, uint64_t session);

/* admission.c */
/* Of an audited operation: who asks, for the log. */
void authorize_identify(struct node *node, struct call *call);
/* True: the call waits for access control to begin, or has waited too long. */
bool authorize_holds(struct node *node, struct call *call);
/* Is the call to be refused, by what this node knows, or too grave to rely on that? The state of now decides
 * it, without an entry: who asks in vain costs no write, and who has just got a right is known. */
bool authorize_needs_read_index(struct node *node, const struct call *call);
bool authorize_is_ready(const struct node *node); /* authorize_holds lets all calls pass */
void authorize_set_admins(struct node *node, const struct admin_ids *admins);
void authorize_tick(struct node *node);
void authorize_refresh(struct node *node); /* what somebody may do has changed, perhaps */

/* levels.c */
/* False: the cluster can do it. Else the call is taken: refused, or kept while the level is about to rise. */
bool levels_hold_or_reject(struct node *node, struct call *call);
void postponed_add(struct node *node, struct call *call); /* it is taken again in the next turn */
/* As far as this node knows nobody holds that level back: the leader is about to raise it, or has, and this
 * node is to hear of it. */
bool levels_coming(const struct node *node, uint64_t level);
void levels_client_gone(struct node *node, uint64_t number); /* the client of a request that may wait there */
void levels_begin(struct node *node);                        /* once there are rows */
void levels_tick(struct node *node); /* tells the others; as leader: raises the cluster's level */
void levels_greeted(struct node *node, uint64_t from);
void levels_receive(struct node *node, uint64_t from, const struct wire_about *about);
void levels_send(struct node *node, uint64_t to);
/* The level for which records are encoded that go to that node. */
uint64_t peer_info_level(const struct node *node, uint64_t to);
bool levels_may_join(struct node *node, uint64_t from, struct slice name);
bool levels_rising(const struct node *node); /* by an entry of this leader that is not applied yet */
/* What that member can do, and runs; level 0, version "": not known. */
struct peer_info peer_info_of(const struct node *node, uint64_t id);
/* The data are of a cluster that can do more than this node: false, with one line for the operator. `entry`:
 * one that is not applied yet, or NULL. */
bool levels_fit(const struct node *node, const struct raft_entry *entry, char *error, size_t error_size);

/* runs.c */
void incarnation_greeted(struct node *node, const struct peer_frame *frame);
void incarnation_receive(struct node *node, const struct peer_frame *frame,
                         const struct wire_incarnation *said);
void incarnation_receive_relayed(struct node *node, uint64_t via,
                                 const struct wire_relayed_incarnation *relayed);
bool incarnation_may_request(const struct node *node); /* for votes */
bool incarnation_may_send(const struct node *node, const struct raft_message *message);
void incarnation_tick(struct node *node);

/* notes.c: `reason` is a word for programs */
void journal_writer_add(struct node *node, enum journal_kind kind, const char *reason, struct slice detail);
/* A client did something to the cluster: who and why. */
void journal_writer_action(struct node *node, const struct call *call);
void journal_writer_members(struct node *node, const struct raft_entry *entry); /* applied by the leader */
/* The leader has begun to remove itself; afterwards nobody hears it. So what there is to tell lies behind the
 * change in the log, and stands if that does. `call`: who asked here; else NULL. */
void journal_writer_self_removal(struct node *node, const struct raft_member *self, const struct call *call);

/* disk_health.c */
void disk_health_flushed(struct node *node, uint64_t took_us); /* of the log */
void disk_health_refresh(struct node *node);                   /* once a turn: how full it is */
uint64_t disk_health_flush_ms(const struct node *node);        /* to the others: see struct wire_about */
uint64_t
succession_pick(const struct node *node);      /* as leader: a voter whose disk is well; 0: none is known */
void succession_check_disk(struct node *node); /* as leader: hands over when it is not well */

/* compacting.c */
void compacting_turn(struct node *node);
bool compacting_stop(struct node *node); /* true: nothing of it reads the state any more */
uint64_t compacting_keep(const struct node *node, uint64_t index); /* as snapshot_sender_keep */
void compacting_close(struct node *node);

/* leadership.c */
void leadership_refresh(struct node *node); /* becomes leader or steps down as the core says */
void leadership_peer_exited(struct node *node, uint64_t from); /* the process of that node has ended */

/* dispatch.c */
void dispatch_frames(struct node *node, const struct peer_frame *frames);
/* Only who greets, which is said once a link. */
void dispatch_greetings(struct node *node, const struct peer_frame *frames);

/* startup.c */
void node_replay(struct node *node); /* after the state fell back to its last commit: applies the log again,
                                        silently */
bool node_enter(struct node *node, const struct datadir_bootstrap *bootstrap, char *error, size_t error_size);

/* bootstrap.c */
bool bootstrap_wanted(const struct node_settings *settings);
/* `origin` is NULL for an empty data directory, and describes a restored one otherwise (restored.h). */
struct bootstrap *bootstrap_open(const struct node *node, const struct restore_origin *origin, char *error,
                                 size_t error_size);
bool bootstrap_turn(struct node *node);
void bootstrap_free(struct bootstrap *bootstrap);

/* applying.c */
void applying_committed(struct node *node); /* all of it, or as much as one turn may */
/* To this node's state, or without answers to another that is to become it. */
void applying_entry(struct node *node, struct state *state, const struct raft_entry *entry, bool answers);

/* node.c */
void view_publish(struct node *node);
void node_publish_state(struct node *node); /* what the watches are to see of the state */
bool node_send(struct node *node, uint64_t to, enum wire_kind kind, const void *data);
void committing_trim_log(struct node *node);         /* the log, behind what the state has for certain */
uint64_t node_hold_ms(const struct node *node);      /* how long a request may wait for a leader */
uint64_t node_read_time_ms(const struct node *node); /* of reads: ages grow while nothing is written, too */
uint64_t committing_due_ms(const struct node *node); /* of the state */
/* Appends a command to the leader's log; 0 when this node cannot. */
uint64_t node_propose(struct node *node, const struct operation *operation, const void *args, uint64_t origin,
                      uint64_t request);
/* The term this node may propose in: as leader, or with a leader known. 0: none. */
uint64_t node_open_term(const struct node *node);

#endif
