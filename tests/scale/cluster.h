/* Two whole nodes with real storage in one thread. Their clock and their network are simulated. Each function that
 * waits fails the test after a simulated hour. */
#ifndef COORDD_TESTS_SCALE_CLUSTER_H
#define COORDD_TESTS_SCALE_CLUSTER_H

#include "api/call/mailbox.h"

/* Starts the first node as a cluster of its own, and waits until it is ready. */
void cluster_start(const char *directory);
/* Stops that node, and drops its log as `coordd recover` does, so that a second node needs a snapshot. */
void cluster_stop_and_drop_log(void);
/* Starts the second node, and waits until it has installed a snapshot and votes. */
void cluster_join(void);
/* Transfers leadership to the second node. */
void cluster_transfer(void);
/* Lets several heartbeat intervals pass without a turn. */
void cluster_stall(void);
/* Runs for a few seconds, and then until the nodes have nothing to do. */
void cluster_settle(void);

/* Returns a call with the arguments in `json`. The caller frees it. */
struct call *cluster_new_call(const char *operation, struct slice json);
/* Submits the calls to the first node, and returns them with their responses. */
struct call_chain cluster_call(struct call_chain calls);
/* Returns the number of entries that the first node has applied since it has created its cluster. */
uint64_t cluster_applied(void);
/* Counts the rows of the first node, except for the history. */
uint64_t cluster_count_rows(void);
/* Like meter_uncounted_bytes, without the copies of the leases' last renewals, which have a fixed limit. */
int64_t cluster_uncounted_bytes(void);
/* Returns the most steps (meter.h) that a turn or a start has taken since the last call. */
uint64_t cluster_take_longest_turn(void);

#endif
