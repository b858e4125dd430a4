/* Measures the rates of this node's slow links.
 *
 * A link is slow if it keeps delivering bytes, but fails to empty its queue within a sampling interval. A fast link, an
 * idle link and a broken one therefore have no rate, and neither slow flushes nor elections give them one. */
#ifndef COORDD_NODE_CLUSTER_LINK_RATES_H
#define COORDD_NODE_CLUSTER_LINK_RATES_H

#include "raft/raft.h"

struct node;

enum {
    LINK_RATE_INTERVAL_MS = 500,
    LINK_RATE_KEPT_MS = 30000 /* The longest time for which a rate outlives its last slow sample. */
};

/* A struct of zeroes is idle. */
struct link_rates {
    uint64_t sampled_ms;
    struct link_rate {
        uint64_t to;
        uint64_t queued_bytes, delivered_bytes; /* At sampled_ms. */
        uint64_t slow_count, slow_ms; /* The number of slow samples, and the time of the last one. */
        uint64_t bytes_per_s;
    } links[RAFT_MEMBERS_MAX]; /* In the order of the configuration. */
};

void link_rates_tick(struct node *node);
/* Returns the bytes per second of the link to a member, or 0 if it is not known to be slow. */
uint64_t link_rates_of(const struct node *node, uint64_t to);

#endif
