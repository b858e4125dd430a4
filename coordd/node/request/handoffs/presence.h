/* Lets the entry that frees an object also finalize the grant to the next waiter, so that a handoff takes one
 * commit instead of two.
 *
 * A provisional grant (coord/grant/offer.h) needs the word of the waiter's node that the client is still
 * connected. A node can give that word in advance, for all of its waiters together. It then *confirms its
 * presence*, and the leader names the node's session in the entries that it appends (command.present).
 * - The leader confirms its own presence in every turn in which it has just heard from a quorum.
 * - A follower that has just heard from the leader confirms it together with the commands that it forwards.
 * - Otherwise the leader requests a confirmation before it appends a command that would hand an object to a
 *   waiter (batching.h). It asks the waiter's follower, or opens a read round for its own waiter.
 *
 * A grant is kept for a client that never receives it only if the client or its node fails between the node's
 * word and its response. With a wait.take entry, that interval is one commit. These invariants add at most a
 * few milliseconds to it:
 * 1. The leader uses a confirmation only in the turn in which it arrives. A wait.take would be appended in
 *    that same turn.
 * 2. A node confirms nothing while it knows of a disconnected client whose wait may not have ended yet.
 * 3. A node confirms nothing unless it has just received a message and is up to date. A node that can send
 *    but not receive would never learn of the grant.
 * 4. A confirmation can be delayed for any time on its way, so it does not count for commands that may be
 *    much newer. A requested one counts only if it arrives within PRESENCE_WAIT_MS of the request. Any other
 *    counts only for the commands that the follower forwards with it or has forwarded before.
 *
 * A confirmation involves no flush, so it cannot reveal a disk that has failed since the node's last write.
 *
 * Confirmations are never repeated. Without one, the grant stays provisional until a wait.take accepts it. */
#ifndef COORDD_NODE_REQUEST_HANDOFFS_PRESENCE_H
#define COORDD_NODE_REQUEST_HANDOFFS_PRESENCE_H

#include "coordd/node/wire.h"
#include "raft/raft.h"

enum { PRESENCE_WAIT_MS = 3 }; /* How long commands may wait for a requested confirmation. */

struct presence {
    bool client_left; /* The mail of this turn reports a disconnect. */
    bool announced;   /* This follower's previous commands came with a confirmation. */
    struct presence_confirmation {
        uint64_t session;
        bool for_all, for_own;         /* It counts for all commands, or for those of that session. */
    } confirmations[RAFT_MEMBERS_MAX]; /* What followers have reported in this turn. */
    size_t confirmation_count;
    /* The member whose confirmation is awaited, or 0, and when that was requested. */
    uint64_t awaited, requested_ms;
    uint64_t round, round_opened_ms; /* The unconfirmed read round for the leader's own presence, or 0. */
    /* The members whose last confirmation did not come in time. Commands do not wait for them, so a distant
     * or dead follower delays one handoff and not every one. */
    uint64_t slow[RAFT_MEMBERS_MAX];
    size_t slow_count;
};

struct node;

void presence_begin_turn(struct node *node, bool client_left);

/* Returns the session that this node can confirm without a request, or 0. */
uint64_t presence_own_session(const struct node *node);
/* A follower calls this before it forwards commands. */
void presence_announce(struct node *node);
void presence_receive_request(struct node *node, uint64_t from, const struct wire_presence *request);

void presence_receive(struct node *node, uint64_t from, const struct wire_presence *wire);
/* Returns the sessions (uint64_t) that a command of the session `origin` may name if it is appended now. */
struct list presence_sessions(struct node *node, uint64_t origin);
/* Requests a confirmation of `session` for a command of the session `origin`, unless there is one already or
 * another is awaited. */
void presence_request(struct node *node, uint64_t session, uint64_t origin);
/* Call this in each turn after the frames. It notices when a quorum has responded to a request. */
void presence_check_round(struct node *node);
/* Returns the time until which commands should wait for a requested confirmation, or 0. */
uint64_t presence_awaited_until_ms(const struct node *node);
void presence_stop_waiting(struct node *node);

#endif
