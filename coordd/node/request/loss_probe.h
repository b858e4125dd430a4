/* Tells a follower whether a request to the leader was lost, or is only slow.
 *
 * If replies are late, the follower sends one probe for all of them: a WIRE_READ_INDEX without leases, which leaders of
 * every version answer. The urgent lane keeps its order, so the reply to a probe shows that no earlier request, and no
 * small reply to one, is still queued on the link. A leader that is not ready drops requests and probes alike. */
#ifndef COORDD_NODE_REQUEST_LOSS_PROBE_H
#define COORDD_NODE_REQUEST_LOSS_PROBE_H

#include <stdbool.h>
#include <stdint.h>

struct node;

/* A struct of zeroes is idle. */
struct loss_probe {
    uint64_t sent_ms;     /* When the newest probe was sent. */
    uint64_t answered_ms; /* When the newest probe that got a reply was sent. */
};

/* Whether a probe has overtaken the request of that time. If none has, this sends one when it is due. */
bool loss_probe_check(struct node *node, uint64_t sent_ms);
/* Returns when the request of that time needs the next probe, or 0 if one has overtaken it. */
uint64_t loss_probe_due_ms(const struct node *node, uint64_t sent_ms);
/* Takes the number of any WIRE_READ_INDEX_REPLY. */
void loss_probe_receive(struct node *node, uint64_t number);

#endif
