/* Every node's copy of when each lease was last renewed, so that a new leader need not give every lease its
 * full TTL again. This is step 8 of lib/coord/lease/README.md, which has the argument for its
 * safety.
 *
 * The copy is kept in memory only. It is either complete or empty: a node that may have missed a renewal
 * discards its copy and asks the leader for a new one. There are two exceptions during an election, which
 * are described at `previous` and `election`. */
#ifndef COORDD_NODE_LEADER_CONTACTS_H
#define COORDD_NODE_LEADER_CONTACTS_H

#include "base/buffer.h"
#include "base/map.h"
#include "coord/apply.h"
#include "coordd/node/wire.h"
#include "raft/raft.h"

enum { CONTACTS_MAX = 200000 /* The most leases whose times fit into one frame. */ };

struct copy_request {
    uint64_t from, nonce, at_ms;
};

struct contacts {
    struct map times; /* Maps a lease to a time that is not before its last renewal. */
    bool complete;    /* `times` covers every renewal of the read rounds up to `round` of `term`. */
    /* The copy is not complete, but `times` covers all terms before `term`, so it can accompany a vote. */
    bool previous;
    bool rebuilt; /* This leader has had a complete copy in its term. */
    /* The newest read round that this node has received or, as the leader, announced. */
    uint64_t term, round;
    uint64_t applied;  /* `times` covers the entries up to this index, even before they are applied here. */
    uint64_t heard_ms; /* When a leader last heard from a quorum, and so could last confirm a renewal. */
    uint64_t announced_ms; /* On the leader, the time of the last announcement. */
    uint64_t nonce;        /* Identifies this process's requests for a copy. */
    uint64_t next_ms;      /* The earliest time for the next request or, on the leader, the next response. */
    struct buffer renewed; /* On the leader, the leases (uint64_t) to announce with the next read round. */
    /* On the leader, the latest unanswered request of each member, by its position in the configuration. */
    struct copy_request requests[RAFT_MEMBERS_MAX];
    /* Entries can overtake a requested copy. These are the changes (struct lease_change) that a follower has
     * applied after the index `recent_after`, which is 0 unless it awaits a copy. */
    struct buffer recent;
    uint64_t recent_after;
    uint64_t claimed_term; /* The latest election in which this node has sent a WIRE_CONTACTS_KNOWN. */
    uint64_t candidate;    /* The sender of `known`. */
    struct wire_contacts_known known; /* The latest such frame that this node has received. */
    struct {
        uint64_t term;
        uint64_t heard_ms, applied; /* The highest values among the merged copies. */
        uint64_t least_applied;     /* The lowest one. */
        uint64_t voters[RAFT_VOTERS_MAX];
        size_t count;
    } election; /* The voters whose copies a candidate has merged into `times`, even if not `complete`. */
};

struct node;

/* The leader calls this for each lease that the currently open read round may renew. Returns false if the
 * lease is not known, in which case that round must not renew it. */
bool contacts_add_renewal(struct node *node, uint64_t lease);
/* Call this before sending a Raft message, and contacts_receive_message before processing one. */
void contacts_send_message(struct node *node, const struct raft_message *message);
void contacts_receive_message(struct node *node, const struct raft_message *message);

void contacts_receive_renewals(struct node *node, const struct wire_renewals *renewals);
void contacts_receive_request(struct node *node, uint64_t from, const struct wire_contacts_request *request);
void contacts_receive_known(struct node *node, uint64_t from, const struct wire_contacts_known *known);
void contacts_receive_copy(struct node *node, uint64_t from, const struct wire_contacts *copy);

/* Records the leases that an applied entry has created, touched or ended. */
void contacts_apply(struct node *node, const struct lease_change *changes);
/* Removes a lease that the entry at `index` has made dormant. */
void contacts_forget(struct node *node, uint64_t lease, uint64_t index);
/* On a new leader, passes the times to the lease clock if a quorum has supplied complete copies.
 * Returns whether there was such a quorum. */
bool contacts_start_leading(struct node *node);
/* The leader calls this in each turn, to get a complete copy once all leases are loaded and fit into a frame. */
void contacts_rebuild(struct node *node);
void contacts_discard(struct node *node);

#endif
