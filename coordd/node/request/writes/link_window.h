/* Keeps this node's commands from overfilling the links on their route: to the leader, from there to a quorum, and back.
 *
 * Admission control keeps at most a window of bytes in flight. The window grows with its use. While a link of the route
 * is slow (cluster/link_rates.h), it shrinks until commands queue for about LINK_QUEUE_MS. The links thus stay busy, and
 * the excess waits where it can still be rejected. */
#ifndef COORDD_NODE_REQUEST_WRITES_LINK_WINDOW_H
#define COORDD_NODE_REQUEST_WRITES_LINK_WINDOW_H

#include "coordd/node/request/writes/admission.h"

enum {
    LINK_QUEUE_MS = 150,
    LINK_WINDOW_MIN = 64 * 1024,
    LINK_WINDOWS_INITIAL = 384 * 1024, /* Shared by all members, which may fill theirs at the same time. */
    LINK_WINDOW_MAX = 16 * 1024 * 1024
};

struct link_window {
    uint64_t expires_ms;
    uint64_t flight_bytes, flight_ms, total_ms; /* Of the last applied command, until it has been sampled. */
    uint64_t hindered_ms;                       /* When a command was last badly delayed. */
    uint64_t previous_ms;                       /* The last sampled flight. */
    uint64_t expected_ms;                       /* The next one, if the delay doubles. */
};

/* Call this before a command requests admission. It resets an outdated window. */
void link_window_refresh(struct node *node);
void link_window_applied(struct node *node, const struct ticket *ticket);
/* Call this in each turn before admitting commands. */
void link_window_sample(struct node *node);
/* Returns how long that many bytes would spend on the slow links of the route, or 0 if there are none. */
uint64_t link_window_forecast_ms(const struct node *node, uint64_t bytes);
/* Whether a command must be rejected, because it would probably time out in flight, with an unknown outcome. */
bool link_window_is_too_late(struct node *node, const struct call *call);

#endif
