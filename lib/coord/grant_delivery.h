/* Who was told of a grant, and how often it is taken.
 *
 * Several requests of one lease may be told of the same grant. When an answer could not be delivered the
 * grant must stand as if that request had never taken it, however often its node says so. (What it gave up,
 * by a release or by asking for less, stays given up: others may have it.) So a grant keeps what the last
 * requests did to its count; the count without one of them is that of the others, done again.
 *
 * A step is named by the entry that told of it: that of the request, or of the grant if it waited for it. */
#ifndef COORDD_COORD_GRANT_DELIVERY_H
#define COORDD_COORD_GRANT_DELIVERY_H

#include "coord/apply.h"

/* Of steps: 150 to 500. A node says that an answer was lost as soon as it has one that finds nobody, and that
 * must find the step still. With more, who takes and releases a lock again and again pays for them. */
enum { DELIVERY_BYTES_MAX = 500 };

enum delivery_step {
    DELIVERY_ACQUIRED,  /* takes it, unless it is taken: then it shares that */
    DELIVERY_REENTERED, /* takes it once more */
    DELIVERY_RELEASED   /* gives it back once */
};

struct grant_delivery {
    struct slice
        steps;       /* varints, oldest first: (entry - that of the step before) * 4 + enum delivery_step */
    uint64_t last;   /* entry of the newest step */
    uint64_t before; /* the count before them; 0: they are all */
    uint64_t heard;  /* entry of the last one before them, which counts as heard of; 0: there was none */
};

uint64_t grant_delivery_count(const struct grant_delivery *told);
/* The entry in hand tells of it. */
void grant_delivery_add(struct apply *apply, struct grant_delivery *told, enum delivery_step step);
/* What that entry took, for a request that was never told. False: nothing, or it is forgotten already. */
bool grant_delivery_revert(struct apply *apply, struct grant_delivery *told, uint64_t entry);
/* The entry in hand releases what it took once more itself: neither has been. False: it did not. */
bool grant_delivery_cancel_own(struct apply *apply, struct grant_delivery *told);
/* Somebody was told of it in that entry or since. */
bool grant_delivery_since(const struct grant_delivery *told, uint64_t entry);

#endif
