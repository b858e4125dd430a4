/* What nodes say to each other beside the links' own greetings: one byte of kind, then a record (a Raft
 * message has its own form, raft/message.h).
 *
 * Records decode strictly, so once a kind was released its record never changes: an older node would drop the
 * frame. What is new goes in a kind of its own, which older nodes drop without harm; or in a record that a
 * frame carries (arguments, results), encoded for the level that its receiver can read (peer_info_level). */
#ifndef COORDD_WIRE_H
#define COORDD_WIRE_H

#include "coord/codec/record.h"
#include "storage/incarnation_file.h"

enum wire_kind {
    WIRE_RAFT = 1,
    WIRE_PROPOSE,    /* to the leader: commands, in a stream without gaps */
    WIRE_EXPECT,     /* the leader: which one of the stream comes next */
    WIRE_REFUSE,     /* the leader: this one is not in the log and will not be */
    WIRE_SESSION,    /* to the leader: open a session for me */
    WIRE_READ_INDEX, /* to the leader: a read round; leases to renew or to tell of */
    WIRE_READ_INDEX_REPLY,
    WIRE_CALL, /* to the leader: an operation on the cluster itself, or one that only it can answer */
    WIRE_ANSWER,
    WIRE_JOIN,        /* to a member: I want to be one */
    WIRE_FOUNDED,     /* to a node without a cluster: the one you belong to */
    WIRE_CHUNK,       /* a part of a snapshot */
    WIRE_CHUNK_TAKEN, /* how far the receiver is */
    WIRE_REMOVED,     /* to a node of this cluster that is no member: it may not have heard of it */
    /* from level 2 on: */
    WIRE_ABOUT,       /* what the sender can do */
    WIRE_DIGEST,      /* what the sender's state was after an entry */
    WIRE_INCARNATION, /* the sender's newest run, and the receiver's, as the sender knows it (runs.c) */
    WIRE_ADDRESSES,   /* where members are that have moved */
    WIRE_FOUNDING,    /* between nodes without a cluster: who is to found it */
    /* from level 3 on: */
    WIRE_REMAINING_TTLS, /* from a leader that hands over: what leases have left */
    WIRE_CLOCK,          /* what the sender's clocks say */
    /* from level 5 on (the first three: contacts.h): */
    WIRE_RENEWALS,         /* The leader announces the leases that a read round renews. */
    WIRE_CONTACTS_REQUEST, /* A follower asks the leader when each lease was last renewed. */
    WIRE_CONTACTS,         /* The leader responds with those times, or a voter sends them with its vote. */
    WIRE_RESTORED,         /* A node without a cluster reports which backup it holds (restored.h). */
    /* from level 5 on (runs.c): */
    WIRE_RELAYED_INCARNATION /* A third node forwards a request for a WIRE_INCARNATION, or the response. */
};

struct wire_proposal {
    uint64_t code, number; /* the operation's; the request's */
    struct slice args;     /* encoded */
};

/* The stream of one session in one term. `first` is the place of the first one in it, counted from 1; without
 * commands it asks how far the leader is. */
struct wire_propose {
    uint64_t term, session, first;
    struct list proposals; /* struct wire_proposal */
};

struct wire_expect {
    uint64_t term, session, next; /* session 0: whatever yours is */
};

struct wire_refuse {
    uint64_t session, number, outcome;
    uint64_t term; /* in which it was proposed: in another one the command may have gone again since */
};

struct wire_session {
    uint64_t nonce;
};

struct wire_read_index {
    uint64_t number;
    bool renews;
    struct list leases; /* uint64_t */
    struct list
        notes; /* struct slice: of each lease what its member says (struct heartbeat_note); or none at all */
};

/* A quorum has confirmed a round that began after the question came; what was committed then is at most
 * index. `remaining_ms` says of each lease how many ms it has left: 0 when it is over, or could not be
 * renewed. */
struct wire_read_index_reply {
    uint64_t number, index;
    struct list remaining_ms; /* uint64_t */
};

struct wire_call {
    uint64_t number, code;
    struct slice args; /* encoded */
};

enum wire_shape { WIRE_NOTHING, WIRE_RESULT, WIRE_REFUSAL };

struct wire_answer {
    uint64_t number, outcome, shape, revision;
    struct slice data, detail; /* data: encoded as shape says */
};

struct wire_join {
    struct slice name, address;
};

struct wire_founded {
    uint64_t cluster;
    struct slice config;    /* in force (raft_config_encode) */
    struct slice bootstrap; /* what the log began with; empty when it has been trimmed since */
};

struct wire_chunk {
    uint64_t term, index, log_term; /* the leader's term; the last entry in the snapshot and its term */
    uint64_t number, count;         /* of the chunk, from 0; of all chunks */
    struct slice bytes;
};

enum wire_intake { WIRE_TAKING = 1, WIRE_HAS, WIRE_BAD, WIRE_NO_ROOM };

struct wire_chunk_taken {
    uint64_t term, index, next, status; /* next: the chunk that is wanted; status: enum wire_intake */
};

struct wire_removed {
    uint64_t index; /* of the committed configuration that does not hold the receiver */
};

struct wire_about {
    uint64_t level;   /* the most that it can do (coord/level.h) */
    uint64_t cluster; /* the cluster's, as far as it has applied the log */
    uint64_t tables;  /* level_tables(cluster) */
    struct slice version;
    bool wants_reply;  /* it does not know this of the receiver */
    uint64_t flush_ms; /* how long its disk takes for a flush, and 1 ms; 0: not known yet */
    bool full;         /* its disk */
    uint64_t wall_ms;  /* its wall clock, for versions that know no WIRE_CLOCK */
};

struct wire_digest {
    uint64_t index, digest;
};

struct wire_incarnation {
    struct incarnation newest; /* of the sender; id 0: it has begun none yet */
    struct incarnation
        past; /* of the sender, the newest that the receiver has said it knows: the sender has it */
    struct incarnation known; /* of the receiver, the newest that the sender knows */
    struct list voters;       /* uint64_t: in the sender's configuration */
};

struct wire_address {
    uint64_t node;
    struct slice address;
};
struct wire_addresses {
    struct list members; /* struct wire_address */
};

struct wire_founding {
    struct slice names;   /* of all founding members, in their order, with a comma behind each */
    struct slice founder; /* by whom the cluster is to be made; empty: not by the sender, whoever it is */
    bool alone;           /* no member of a cluster has called the sender for long enough */
};

struct wire_restored {
    uint64_t first_index, index, term,
        time_ms;        /* struct restore_origin; all 0: the data directory is empty */
    struct slice names; /* as in struct wire_founding; empty without --initial-cluster */
};

struct wire_clock {
    uint64_t wall_ms, steady_ms;
    uint64_t back_ms, kept_ms; /* the receiver's steady clock by its newest word, 0: none; since that came */
};

struct wire_remaining_ttls {
    uint64_t last, last_term; /* the last entry of the sender's log */
    struct list items;        /* struct lease_silent_item */
};

struct wire_renewals {
    uint64_t term, previous, round; /* `previous` is the round of the last announcement in this term, or 0. */
    struct list leases;             /* uint64_t */
    uint64_t leaderless_ms;         /* How long ago the leader last heard from a quorum. */
};

struct wire_contacts_request {
    uint64_t nonce;
};

struct wire_contact {
    uint64_t lease, age_ms;
};
struct wire_contacts {
    uint64_t term;
    uint64_t nonce;          /* The leader repeats the nonce of the request. A voter sends 0. */
    uint64_t round, applied; /* The newest read round and the newest entry that the times cover. */
    uint64_t leaderless_ms;  /* How long ago a leader last heard from a quorum. */
    struct list items;       /* struct wire_contact */
};

/* A request for a WIRE_INCARNATION, or the response, between two nodes that have no link with each other. */
struct wire_relayed_incarnation {
    uint64_t from, to; /* the two ends; a third node forwards the frame */
    uint64_t nonce;    /* of the process that asks; the response repeats it */
    bool response;
    struct wire_incarnation run; /* only in a response */
};

/* The record of a kind; NULL for WIRE_RAFT and what is unknown. */
const struct record *wire_record(enum wire_kind kind);
void wire_encode(enum wire_kind kind, const void *data, struct buffer *out);
/* Takes the kind off the body, 0 when there is none. */
enum wire_kind wire_take_kind(struct slice *body);

#endif
