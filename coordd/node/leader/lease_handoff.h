/* During a leadership transfer, the leader sends the remaining TTLs of the leases to the other members, so
 * that the next leader does not restart them. This is step 8 of lib/coord/lease/README.md. */
#ifndef COORDD_NODE_LEADER_LEASE_HANDOFF_H
#define COORDD_NODE_LEADER_LEASE_HANDOFF_H

#include "base/buffer.h"
#include "coordd/node/wire.h"

struct node;

struct lease_handoff {
    uint64_t sent_at_index;   /* The leader's last entry when it sent the TTLs; 0 if it has not sent them. */
    uint64_t last, last_term; /* The sender's last entry, for the TTLs that this node has received. */
    struct buffer deadlines;  /* struct lease_silent_item, with left_ms as a deadline on this node's clock. */
};

/* Call this immediately before the Raft output is taken. */
void lease_handoff_tick(struct node *node);
void lease_handoff_receive(struct node *node, const struct wire_remaining_ttls *ttls);
/* Shortens the leases, which the new leader has just restarted, to the received deadlines. */
void lease_handoff_start_leading(struct node *node);
/* Whether the response to a renewal that a quorum has confirmed must still wait for a log entry. */
bool lease_handoff_delays_renewal(struct node *node, uint64_t lease, uint64_t arrived_ms);
void lease_handoff_free(struct node *node);

#endif
