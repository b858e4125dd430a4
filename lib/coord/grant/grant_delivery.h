/* Tracks which requests were notified of a grant, and the grant's reentrant hold count.
 *
 * Several requests of one lease can receive the same grant. If a response cannot be delivered, the grant
 * must end up as if that request had never acquired it, however often the node reports the failure. What
 * the request gave up, by releasing or by asking for less, is not restored, because another client may
 * hold it by now. A grant therefore records what the most recent requests did to its count. To remove one
 * request, the count is computed again from the steps of the others.
 *
 * A step is identified by the entry that produced its response: the request's own entry, or the granting
 * entry if the request waited. */
#ifndef COORDD_COORD_GRANT_DELIVERY_H
#define COORDD_COORD_GRANT_DELIVERY_H

#include "coord/apply.h"

/* This holds 150 to 500 steps. A node reports an undeliverable response as soon as it has one, and the
 * step must still be recorded then. A higher limit would slow down clients that acquire and release a lock
 * repeatedly. */
enum { DELIVERY_BYTES_MAX = 500 };

enum delivery_step {
    DELIVERY_ACQUIRED,  /* Sets the count to 1, or shares the hold if there already is one. */
    DELIVERY_REENTERED, /* Increments the count. */
    DELIVERY_RELEASED   /* Decrements the count. */
};

struct grant_delivery {
    struct slice
        steps;     /* Varints, oldest first: (entry - entry of the previous step) * 4 + enum delivery_step. */
    uint64_t last; /* The entry of the newest step. */
    uint64_t before; /* The count before the recorded steps; 0 if there were no earlier steps. */
    /* The entry of the last step before the recorded ones, or 0. That step counts as delivered. */
    uint64_t heard;
};

uint64_t grant_delivery_count(const struct grant_delivery *delivery);
/* Records a step for the current entry. */
void grant_delivery_add(struct apply *apply, struct grant_delivery *delivery, enum delivery_step step);
/* Removes what `entry` acquired, because its response was never delivered. Returns false if the entry
 * acquired nothing or its step is no longer recorded. */
bool grant_delivery_revert(struct apply *apply, struct grant_delivery *delivery, uint64_t entry);
/* Removes the last reentrant acquisition of the current entry, so that a release in the same entry cancels
 * it and neither is recorded. Returns false if there is no such acquisition. */
bool grant_delivery_cancel_own(struct apply *apply, struct grant_delivery *delivery);
/* Returns true if a request was notified of the grant in `entry` or later. */
bool grant_delivery_since(const struct grant_delivery *delivery, uint64_t entry);

#endif
