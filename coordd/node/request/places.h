/* Keeps the places of the waiting clients that this node has sent away for lack of a leader.
 *
 * A node cannot tell a silent outage of the cluster from a partition of itself, so it responds to its waiters in both
 * cases, but leaves their waits in the state. In a partition, the other members end the node's session, and the waits
 * with it. After an outage the session still exists, and a retry with the same idempotency key resumes its wait. At
 * another node, that retry fails with duplicate_in_flight. A numbered retry takes over the wait through the log
 * instead, at any node, so that the state records its number.
 *
 * Invariants:
 * 1. Each wait of the session that has no call has a place, until an entry ends the wait.
 * 2. The node accepts no offer for a place, and confirms no presence while it has any (presence.h).
 * 3. A retry resumes a wait only after a read round has shown that the wait had no grant when the retry arrived.
 *    A TTL therefore counts from the retry or later. Otherwise the retry goes through the log like any other. */
#ifndef COORDD_NODE_REQUEST_PLACES_H
#define COORDD_NODE_REQUEST_PLACES_H

#include "api/call/mailbox.h"
#include "base/map.h"
#include "coord/coord.h"

struct node;

/* A struct of zeroes is empty. */
struct places {
    uint64_t session;      /* The session whose waits may lack a call, or 0. */
    struct map by_index;   /* All places, by the entry of their wait. */
    struct map by_request; /* Those that a retry can resume, by the start of their digest. */
    uint64_t until_ms;     /* When the clients that have not returned lose their places. */
};

/* Fails the commands that wait or are in flight, and keeps their places. Returns false, and does nothing, if the session
 * must end instead: no client could return, or a grant may be about to become final. */
bool places_keep(struct node *node);
/* Whether the call must pass a read round before places_resume. */
bool places_need_read_round(struct node *node, const struct call *call);
/* Returns true if the command has resumed a wait, so that it must not be proposed. */
bool places_resume(struct node *node, struct call *call);
/* Call this for each entry, after pending_applied. */
void places_applied(struct node *node, const struct apply *apply, const struct command *command);
/* Cancels the waits whose clients will not return. */
void places_turn(struct node *node);
void places_free(struct node *node);

#endif
