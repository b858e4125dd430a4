/* Distinguishes an outage of the cluster from a partition of this node. A waiting client should leave a partitioned
 * node, but must be able to wait through an outage. There are two signs of an outage:
 * - So many voters refuse connections that no quorum can exist without this node. Waiters then keep their places.
 * - A client whose wait this node has ended comes back, so it has found no better node. With an idempotency
 *   key, it gets its place back (request/places.h). */
#ifndef COORDD_NODE_OUTAGE_H
#define COORDD_NODE_OUTAGE_H

#include <stdbool.h>
#include <stdint.h>

struct call;
struct node;

enum { OUTAGE_FILTER_BITS = 1 << 16 };

/* A struct of zeroes is ready for use. */
struct outage {
    uint64_t certain_ms; /* When this node last had no leader, and knew that the others had none either. */
    bool has_ended_waits;
    uint8_t ended[OUTAGE_FILTER_BITS / 8]; /* A Bloom filter of those waits. A false match delays an error. */
};

/* Call once in each turn. */
void outage_check(struct node *node);
/* Call before the node ends its waits for lack of a leader. */
void outage_remember_waits(struct node *node);
/* Whether the call repeats one of those waits, and should still wait for a leader. */
bool outage_holds(const struct node *node, const struct call *call);

#endif
