/* Decides when the leader transfers leadership by itself, and to which voter.
 *
 * A leader whose disk has been slow for a while transfers to a voter whose disk is at least twice as fast.
 * A leader whose disk is full transfers to a voter that has space. If all disks are alike, it remains the
 * leader. A node that has received leadership keeps it for a minute however slow its disk is, so that
 * leadership does not bounce between nodes. A leader also transfers when its wall clock is wrong and when
 * it shuts down. */
#ifndef COORDD_NODE_LEADER_SUCCESSION_H
#define COORDD_NODE_LEADER_SUCCESSION_H

#include <stdbool.h>
#include <stdint.h>

struct node;

struct succession {
    const char *reason; /* Why a transfer is in progress, for the log and the metrics; NULL if none is. */
    bool tried_at_shutdown;
    uint64_t disk_attempt_ms; /* The last attempt to transfer because of the disk; 0 if there was none. */
    uint64_t received_ms;     /* When this node was last asked to take over; 0 if it never was. */
    uint64_t clock_term, clock_due_ms; /* When to transfer in this term if the clock stays wrong. */
};

/* The leader calls these two in each turn. */
void succession_check_disk(struct node *node);
void succession_check_clock(struct node *node);
void succession_at_shutdown(struct node *node);
/* Called when this node starts an election because the leader has asked it to take over. */
void succession_received(struct node *node);
/* Updates `reason` when a transfer has ended, or when an operator has started one. */
void succession_refresh(struct node *node);
void succession_stop_leading(struct node *node);

#endif
