/* Offers: grants to requests that waited.
 *
 * When what a request waits for comes free, its client or its node may be gone without anybody knowing. So
 * the grant may be an offer: nobody else gets the thing, but the request is answered only when the node that
 * has the client has taken the offer, by a command of its own (wait.take). When the client is gone
 * (wait.cancel) or the node is (its session ends), the offer is taken back by the operation's `undo`, as if
 * the thing had been released.
 *
 * An offer costs an entry more, so one is made only where the thing would otherwise be held for long for
 * nobody: see offer_grant. All other grants are answered at once.
 *
 * Row: KEY_OFFER index of the request's entry -> offer. It is attached to the session, and the request still
 * waits: its wait is that of this primitive. */
#ifndef COORDD_COORD_OFFER_H
#define COORDD_COORD_OFFER_H

#include "coord/apply.h"

/* In place of apply_answer_to, for a grant: answers the request of entry `index`, or offers it the grant.
 *   origin     session of the node that has the client; 0: none. It must live.
 *   ttl_ms     of the lease that was made for this grant alone; 0: it is attached to a lease that the client
 *              named, and renews for other things too, or something is lost when the lease ends
 *   operation  what was asked for; it has an `undo`
 *   result     of its result record
 * The caller ends the request's own wait as ever (wait_forget), before or after. */
void offer_grant(struct apply *apply, uint64_t index, uint64_t origin, uint64_t ttl_ms,
                 const struct operation *operation, enum outcome outcome, const void *result);
/* The request of entry `index` is offered something that its node has not taken yet. */
bool offer_stands(struct apply *apply, uint64_t index);
/* The lease to which something is offered asks for it again, and this request is told of the grant: what was
 * offered is taken, and the request of entry `index` is answered WAIT_BROKEN_OFF, as one whose place another
 * takes over. True: it was an offer still, so nobody had been told of the grant. A primitive keeps `index` in
 * its row of the holder, whether an offer was made or not. */
bool offer_settle(struct apply *apply, uint64_t index);

/* The arguments of the command `undo` that takes back a grant: each is what `result` calls so. Two numbers
 * may be hidden: "request" becomes the entry whose client was never told of the grant (0: it was), "reason"
 * END_CLIENT_GONE. */
void *undo_args(struct arena *arena, const struct operation *undo, const struct record *shape,
                const void *result, uint64_t request);

/* What was granted has ended: its lease has, or the query "check" of the primitive, if it has one, does not
 * know the token; since level 3 its "get" shows another one, or another lease. In the answer to a
 * transaction: any of its grants. What is no grant never ends. `again`: so has a claim whose tasks were taken
 * away; only the answer to who asks again may depend on that, since no released entry does. */
bool grant_has_ended(struct apply *apply, const struct operation_result *granted, bool again);

/* It is taken: the request of entry `index` is answered with the grant. If the grant has ended or the caller
 * has lost its rights, the request fails instead, and what is left of the grant is rolled back. Returns what
 * it was told, NULL: there is no such offer. */
const struct operation_result *offer_take(struct apply *apply, uint64_t index);
/* It is taken back, and nobody answered. False: there is no such offer. */
bool offer_take_back(struct apply *apply, uint64_t index);

/* For wait.c. A client whose wait has expired still waits for its answer, if its node still lives: the offer
 * stands until that takes it. */
void offer_wait_ended(struct apply *apply, uint64_t index, struct slice tag, enum end_reason reason);
/* The session to which it is attached has ended. */
void offer_lease_ended(struct apply *apply, uint64_t lease, struct slice tag, enum end_reason reason);
void offer_check(struct rows *rows, struct arena *arena);

#endif
