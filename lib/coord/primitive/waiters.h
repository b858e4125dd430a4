/* Waiters: requests that wait for a lock, an election or tasks of a queue.
 *
 * Each has a row in the queue of what it waits for: KIND name 0 place -> the primitive's own record. The
 * order of places is that of the queue.
 *
 * A waiter is attached to the lease that it named and to the session of the node that has its client, so it
 * leaves the queue when either ends. At level 1 it was attached to the lease alone when there was one, and
 * whoever renewed that kept a dead wait alive.
 *
 * Each primitive has its own way to choose who is served, and to answer. Locks and elections also remember
 * the place of a lease whose client has gone: lock_place.c, election_place.c. */
#ifndef COORDD_COORD_PRIMITIVE_WAITERS_H
#define COORDD_COORD_PRIMITIVE_WAITERS_H

#include "coord/apply.h"

/* On what it depends. */
struct waiter {
    uint64_t lease;   /* 0: it named none */
    uint64_t session; /* 0: none, in tests */
    uint64_t request; /* the entry whose request is answered; 0: nobody listens (waiter_stays) */
};

/* It joins a queue, or leaves it: `tag` is the primitive's key of the waiter, on leases and in the wait of
 * its request. */
void waiter_attach(struct apply *apply, struct waiter waiter, uint8_t primitive, struct slice tag);
void waiter_detach(struct apply *apply, struct waiter waiter, uint8_t primitive, struct slice tag);

/* The session of its node lives: without that nobody may begin to wait. */
bool waiter_is_heard(struct apply *apply, struct waiter waiter);
/* Why it can be granted nothing any more; 0: it can. Asked before every grant. NOTHING: nobody is there to be
 * answered. */
enum outcome waiter_ended(struct apply *apply, struct waiter waiter);
/* Its request has ended, but not its wait: at level 1 a lease kept the place of a client that had gone. */
bool waiter_stays(struct apply *apply, struct waiter waiter, enum end_reason reason);

/* The next row of a queue (KIND name 0) behind `place`, which becomes that of the row; empty at first. */
bool waiters_next(struct apply *apply, struct slice queue, struct slice *place, const struct record *record,
                  void *row);

#endif
