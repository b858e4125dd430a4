/* Moves the time of a sandbox's single node forward, from one event to the next. `coordd serve` never calls this.
 *
 * The entry time and the wall clock jump. The monotonic clock does not, so the timeouts of connections, calls and
 * Raft are unaffected. Leases run on that clock, so they are shortened instead, unless their clients still renew them. */
#ifndef COORDD_NODE_TIME_SKIPPING_H
#define COORDD_NODE_TIME_SKIPPING_H

#include <stdbool.h>
#include <stdint.h>

struct node;

/* The caller sets the first three fields. */
struct skip {
    uint64_t left_ms;    /* The time that remains to be skipped. */
    uint64_t began_ms;   /* On the monotonic clock. A lease that is renewed after this is not shortened. */
    bool serves_etcd;    /* Ordinary leases may belong to clients of etcd. */
    uint64_t settled_ms; /* When the node had finished the work of the last jump; 0: it has not yet. */
    uint64_t claims;     /* A digest of the tasks that were claimed at the last jump. */
    uint64_t
        unknown_lease; /* If it is not 0, the skip has ended early because this lease is renewed too rarely. */
};

/* Returns whether the node serves requests and has done everything that is due. If not, its next turn does not wait. */
bool skipping_settle(struct node *node);
/* Call this before each turn. It returns false when the skip has ended. Otherwise it sets *jump_ms, possibly to 0,
 * and the caller must move wallclock_ms forward by that much and then call skipping_follow_clock. */
bool skipping_step(struct node *node, struct skip *skip, uint64_t *jump_ms);
void skipping_follow_clock(struct node *node);
/* Returns the time until an abandoned lease runs out, or 0 if its client may be alive. */
uint64_t skipping_expiry_in_ms(struct node *node, const struct skip *skip, uint64_t lease);

#endif
