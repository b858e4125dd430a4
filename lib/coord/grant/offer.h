/* Offers: provisional grants to requests that waited.
 *
 * When the object that a request waits for becomes free, the client or its node may already have died
 * unnoticed. The grant can therefore be provisional. No other client can get the object, but the response
 * is sent only after the client's node has accepted the offer with the command wait.take. If the client
 * disconnects (wait.cancel) or the node's session ends, the operation's `undo` command rolls the grant
 * back, as if the object had been released.
 *
 * A wait.take costs a second commit. It is therefore unnecessary if the entry that makes the offer already
 * carries the node's confirmation (offer_accept_present). An offer is also made only if a dead client would
 * otherwise hold the object for a long time (offer_is_needed). All other grants get their response
 * immediately.
 *
 * A client never learns of an offer before the log has accepted it. A rollback would otherwise take the object
 * from a client that believes that it holds it.
 *
 * Row: KEY_OFFER, index of the request's entry -> offer. The offer is attached to the node's session. The
 * request still counts as waiting, and its wait belongs to wait_primitive. */
#ifndef COORDD_COORD_OFFER_H
#define COORDD_COORD_OFFER_H

#include "coord/grant/grant.h"

/* Use this instead of apply_answer_to for a grant. It either responds to the request of entry `index` or
 * makes it an offer.
 * - `origin` is the session of the client's node, which must be alive, or 0 if there is none.
 * - `ttl_ms` is the TTL of the lease that was created for this grant alone. Pass 0 if the grant is
 *   attached to a lease that the client named and also renews for other purposes, or if the end of the
 *   lease has a cost.
 * - `operation` is the requested operation. It must have an `undo`.
 * - `result` is a struct of the operation's result record.
 *
 * The caller still ends the request's original wait with wait_forget, before or after this call. */
void offer_grant(struct apply *apply, uint64_t index, uint64_t origin, uint64_t ttl_ms,
                 const struct operation *operation, enum outcome outcome, const void *result);
/* Returns true if a grant after a wait is provisional. `ttl_ms` is as for offer_grant. */
bool offer_is_needed(uint64_t ttl_ms);
/* Returns true if the request of entry `index` has an offer that its node has not accepted yet. */
bool offer_is_open(struct apply *apply, uint64_t index);
/* Returns the session to which that offer was made, or 0 if it is not open. */
uint64_t offer_session(struct rows *rows, struct arena *arena, uint64_t index);
/* Call this when a new request of the same lease asks for the offered object and receives the grant. The
 * offer counts as accepted, and the request of entry `index` fails with OUTCOME_WAIT_BROKEN_OFF, like any
 * waiter that another request replaces. Returns true if the offer was still open, which means that no
 * client had seen the grant. A primitive stores `index` in its holder row whether or not an offer was
 * made. */
bool offer_settle(struct apply *apply, uint64_t index);

/* Accepts the offer and responds to the request of entry `index` with the grant. If the grant has ended or
 * the caller has lost its rights, the request fails instead, and what is left of the grant is rolled back.
 * Returns the response, or NULL if there is no such offer. */
const struct operation_result *offer_take(struct apply *apply, uint64_t index);
/* Call this at the end of an entry. It accepts the entry's offers to the given sessions (uint64_t), so that
 * they become responses. An offer that offer_take would reject stays open. */
void offer_accept_present(struct apply *apply, struct list sessions);
/* Rolls back the offer without responding to its request. Returns false if there is no such offer. */
bool offer_roll_back(struct apply *apply, uint64_t index);

/* The wait_ended hook of wait_primitive. After a timeout the client still expects a response as long as
 * its node is alive, so the offer remains until the node accepts it. */
void offer_wait_ended(struct apply *apply, uint64_t index, struct slice tag, enum end_reason reason);
/* The lease_ended hook of wait_primitive: the session that the offer is attached to has ended. */
void offer_lease_ended(struct apply *apply, uint64_t lease, struct slice tag, enum end_reason reason);
void offer_check(struct rows *rows, struct arena *arena);

#endif
