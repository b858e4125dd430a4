/* Waiters are requests that wait, for example for a lock, an election or the tasks of a queue.
 *
 * Each waiter has a row in the queue of its object. `place` determines the order of the queue:
 *     KIND name 0 place -> a record that the primitive defines
 *
 * A waiter is attached to the lease that it named and to the session of the node that has its client's
 * connection, so it leaves the queue when either ends. At cluster feature level 1, a waiter that named a
 * lease was attached only to that lease, so renewing the lease kept an abandoned wait alive.
 *
 * Each primitive decides which waiter is served next, and how to respond. Locks and elections also
 * remember the queue position of a lease whose client has disconnected (lock_place.c, election_place.c). */
#ifndef COORDD_COORD_PRIMITIVE_WAITERS_H
#define COORDD_COORD_PRIMITIVE_WAITERS_H

#include "coord/apply.h"

/* The lease, session and request that a waiter depends on. */
struct waiter {
    uint64_t lease;   /* 0 if the request named no lease */
    uint64_t session; /* 0 only in tests */
    uint64_t request; /* the log index of the request; 0 if its client has disconnected (waiter_stays) */
};

/* Call these when a waiter joins or leaves a queue. `tag` is the primitive's identifier for the waiter,
 * and is used for its lease attachments and for the wait of its request. */
void waiter_attach(struct apply *apply, struct waiter waiter, uint8_t primitive, struct slice tag);
void waiter_detach(struct apply *apply, struct waiter waiter, uint8_t primitive, struct slice tag);
/* Transfers a waiter to the current request and its session, and updates the two fields of the waiter's row, which
 * the caller then stores. A `request` of 0 stays 0. The attachment to the named lease does not change. */
void waiter_move(struct apply *apply, uint64_t *session, uint64_t *request, uint8_t primitive,
                 struct slice tag);

/* Returns whether the session of the waiter's node is alive. A request may start waiting only if it is. */
bool waiter_has_session(struct apply *apply, struct waiter waiter);
/* Returns why the waiter can no longer receive a grant, or 0 if it still can. Call it before every grant.
 * OUTCOME_NOTHING means that there is no client to respond to. */
enum outcome waiter_ended(struct apply *apply, struct waiter waiter);
/* Returns whether the waiter stays in the queue although its request has ended. At level 1, a lease kept
 * the position of a client that had disconnected. */
bool waiter_stays(struct apply *apply, struct waiter waiter, enum end_reason reason);

/* Loads the row that follows `place` in a queue, and advances `place` to that row. `queue` is the key
 * prefix `KIND name 0`, and `place` starts empty. Returns false at the end of the queue. */
bool waiters_next(struct apply *apply, struct slice queue, struct slice *place, const struct record *record,
                  void *row);

#endif
