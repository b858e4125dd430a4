/* Measures the rates of this node's slow links, from their send queues.
 *
 * A link is slow if it keeps delivering bytes, but fails to empty its queue within a round trip and a sampling interval.
 * A link that is fast, long, idle or broken therefore has no rate, and neither slow flushes nor elections give it one. */
#ifndef COORDD_NODE_CLUSTER_LINK_RATES_H
#define COORDD_NODE_CLUSTER_LINK_RATES_H

#include "raft/raft.h"

struct node;

enum { LINK_RATE_INTERVAL_MS = 100 };

/* The rate of a link whose queue is too new to judge. It limits the window, but is too high to reject a write. */
#define LINK_RATE_PENDING (UINT64_C(1) << 50)

/* A struct of zeroes is idle. */
struct link_rates {
    uint64_t ticked_ms;
    struct link_rate {
        uint64_t to, sampled_ms;
        uint64_t queued_bytes, delivered_bytes; /* At sampled_ms. */
        uint64_t lasted_ms, slow_ms; /* The total length of the slow samples, and the time of the last one. */
        uint64_t bytes_per_s;
    } links[RAFT_MEMBERS_MAX]; /* In the order of the configuration. */
};

void link_rates_tick(struct node *node);
/* Returns the bytes per second of a link, as measured here or as reported, or 0 if it is not known to be slow. */
uint64_t link_rates_of(const struct node *node, uint64_t from, uint64_t to);

#endif
