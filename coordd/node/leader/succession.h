/* Decides when the leader transfers leadership by itself, and to which voter.
 *
 * A voter is a candidate if it has no problem (quorum.h) and a correct clock. The leader has a motive to
 * leave if a candidate is better in one of the ways of `enum motive`. It transfers once the most urgent
 * motive has lasted for a while. If all voters are alike, it stays. A node that has received leadership keeps
 * it for a minute unless it is unable to lead, so that leadership does not bounce between nodes. Neither a
 * priority nor a distance moves leadership to an unstable voter (cluster/fitness.h).
 *
 * Elections ignore all of this, so no priority or distance can prevent one. */
#ifndef COORDD_NODE_LEADER_SUCCESSION_H
#define COORDD_NODE_LEADER_SUCCESSION_H

#include <stdbool.h>
#include <stdint.h>

struct node;

enum motive {
    MOTIVE_NONE,
    MOTIVE_DELAYED, /* Only the newest round trips make the leader distant. */
    MOTIVE_DISTANT,
    MOTIVE_PRIORITY,
    MOTIVE_SLOW,
    MOTIVE_UNFIT,
    MOTIVE_CLOCK,
    MOTIVE_FULL,
    MOTIVES
};

struct succession {
    const char *reason; /* Why a transfer is in progress, for the log and the metrics; NULL if none is. */
    bool tried_at_shutdown;
    bool wants_echoes;          /* A transfer for MOTIVE_DELAYED is due. */
    enum motive motive;         /* The most urgent one, at the last check. */
    uint64_t since_ms;          /* Since when it has been that. */
    uint64_t since_bytes;       /* applying.bytes at that time. */
    uint64_t check_ms;          /* When the next check is due. */
    uint64_t retry_ms[MOTIVES]; /* The earliest time of another attempt for each motive. */
    uint64_t turn_ms,
        usual_turn_us;    /* The length of the last turn, and its average over the recent checks. */
    uint64_t received_ms; /* When this node was last asked to take over; 0 if it never was. */
    uint64_t unfit_ms;    /* When it last began a transfer for MOTIVE_UNFIT; 0 if it never did. */
    uint64_t heir; /* The target of that transfer, until an attempt has begun with the whole log there. */
};

/* `busy_ms` is the length of the previous turn. */
void succession_begin_turn(struct node *node, uint64_t busy_ms);
/* The leader calls this in each turn. */
void succession_check(struct node *node);
/* Returns the best candidate, or 0 if there is none. */
uint64_t succession_best(const struct node *node);
/* Whether a transfer waits for entries that are queued on a slow link. Renewals must continue meanwhile. */
bool succession_is_draining(const struct node *node);
void succession_at_shutdown(struct node *node);
/* Called when this node starts an election because the leader has asked it to take over. */
void succession_received(struct node *node);
/* Updates `reason` when a transfer has ended, or when an operator has started one. */
void succession_refresh(struct node *node);
void succession_stop_leading(struct node *node);

#endif
