/* See loss_probe.h. */
#include "coordd/node/request/loss_probe.h"

#include "base/min_max.h"
#include "coordd/node/cluster/distance.h"
#include "coordd/node/context.h"

/* A probe's number is this bit and its time, so a reply counts however many probes have followed. */
#define PROBE_BIT (UINT64_C(1) << 61)

uint64_t loss_probe_due_ms(const struct node *node, uint64_t sent_ms)
{
    const struct loss_probe *probe = &node->request.loss_probe;
    if (probe->answered_ms > sent_ms) return 0;
    return larger(sent_ms, probe->sent_ms) + 2 * node->settings.heartbeat_ms +
           distance_to_peer_ms(node, node->status.leader);
}

bool loss_probe_check(struct node *node, uint64_t sent_ms)
{
    uint64_t due_ms = loss_probe_due_ms(node, sent_ms);
    if (due_ms && node->now_ms >= due_ms) {
        struct wire_read_index probe = {.number = PROBE_BIT | node->now_ms};
        node->request.loss_probe.sent_ms = node->now_ms;
        node_send(node, node->status.leader, WIRE_READ_INDEX, &probe);
    }
    return !due_ms;
}

void loss_probe_receive(struct node *node, uint64_t number)
{
    struct loss_probe *probe = &node->request.loss_probe;
    uint64_t sent_ms = number & ~PROBE_BIT;
    /* A later time belongs to a process that ran before a reboot. */
    if ((number & PROBE_BIT) && sent_ms <= probe->sent_ms)
        probe->answered_ms = larger(probe->answered_ms, sent_ms);
}
