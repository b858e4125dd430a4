/* Lets the entry that frees an object also finalize the grant to the next waiter, so that a handoff takes one
 * commit instead of two.
 *
 * A provisional grant (coord/offer.h) needs the word of the waiter's node that the client is still
 * connected. A node can give that word in advance, for all of its waiters together. It then *confirms its
 * presence*, and the leader names the node's session in the entries that it appends (command.present).
 * - The leader confirms its own presence in every turn.
 * - A follower confirms it together with the commands that it forwards, and when the leader requests it.
 *   The leader does so before it appends a command that would hand an object to a waiter of that follower
 *   (batching.h).
 *
 * A grant is kept for a client that never receives it only if the client's node fails between its word and
 * its response. These invariants keep that interval as short as it is with a wait.take entry, namely one
 * commit:
 * 1. The leader uses a confirmation only in the turn in which it arrives. A wait.take would be appended in
 *    that same turn.
 * 2. A node confirms nothing while it knows of a disconnected client whose wait may not have ended yet.
 * 3. A node confirms nothing while its state is stale, because it could not respond soon.
 *
 * Confirmations are never repeated. Without one, the grant stays provisional until a wait.take accepts it. */
#ifndef COORDD_NODE_REQUEST_PRESENCE_H
#define COORDD_NODE_REQUEST_PRESENCE_H

#include "coordd/node/wire.h"
#include "raft/raft.h"

enum { PRESENCE_WAIT_MS = 3 }; /* How long commands may wait for a requested confirmation. */

struct presence {
    bool client_left;                    /* The mail of this turn reports a disconnect. */
    uint64_t sessions[RAFT_MEMBERS_MAX]; /* The sessions that followers have confirmed in this turn. */
    size_t session_count;
    /* The follower whose confirmation is awaited, or 0, and when that was requested. */
    uint64_t awaited, requested_ms;
    /* The followers that did not respond to the last request in time. Commands do not wait for them, so a
     * distant or dead follower delays one handoff and not every one. */
    uint64_t slow[RAFT_MEMBERS_MAX];
    size_t slow_count;
};

struct node;

void presence_begin_turn(struct node *node, bool client_left);

/* A follower calls this before it forwards commands. */
void presence_announce(struct node *node);
void presence_receive_request(struct node *node, uint64_t from, const struct wire_presence *request);

void presence_receive(struct node *node, uint64_t from, const struct wire_presence *confirmation);
/* Returns the sessions (uint64_t) that an entry may name if it is appended now. They last for this turn. */
struct list presence_sessions(struct node *node);
/* Requests a confirmation from the follower that has this session, unless there is one already or another
 * is awaited. */
void presence_request(struct node *node, uint64_t session);
/* Returns the time until which commands should wait for a requested confirmation, or 0. */
uint64_t presence_awaited_until_ms(const struct node *node);
void presence_stop_waiting(struct node *node);

#endif
