/* Tells admission control how many bytes of commands the links to a quorum can carry.
 *
 * A node measures how many bytes of its clients' commands it applies during the flight of one of them. That
 * covers a follower's link to the leader, the leader's links to a quorum and the traffic of the other nodes,
 * without any message. The window is what this rate delivers in the time of an undisturbed commit plus
 * LINK_QUEUE_MS. The links thus stay busy, and the excess waits where it can still be rejected. */
#ifndef COORDD_NODE_REQUEST_LINK_WINDOW_H
#define COORDD_NODE_REQUEST_LINK_WINDOW_H

#include "api/call/mailbox.h"

struct node;

enum {
    LINK_QUEUE_MS = 150,
    LINK_WINDOW_MIN = 64 * 1024,
    LINK_WINDOW_INITIAL = 128 * 1024,
    LINK_WINDOW_MAX = 16 * 1024 * 1024
};

/* Taken when a command is sent. */
struct link_mark {
    uint64_t delivered_bytes, sent_ms;
};

struct link_window {
    uint64_t bytes;
    uint64_t delivered_bytes;           /* The total size of the applied requests. */
    uint64_t sampled_bytes, sampled_ms; /* That total at the last sample, and its time. */
    struct link_mark newest;            /* Of the command that was applied last, at applied_ms. */
    uint64_t applied_ms;
    uint64_t slow_count, slow_ms;    /* How many consecutive samples show a queue, and for how long. */
    uint64_t bytes_per_s, flight_ms; /* Their smoothed rate, and the last one's duration. */
};

/* Call this before a command requests admission. It discards outdated measurements. */
void link_window_refresh(struct node *node);
struct link_mark link_window_mark(const struct node *node);
void link_window_applied(struct node *node, struct link_mark mark, size_t bytes);
/* Call this in each turn before admitting commands. */
void link_window_sample(struct node *node);
/* Whether a command would probably time out in flight, with an unknown outcome. */
bool link_window_is_too_late(struct node *node, const struct call *call);

#endif
