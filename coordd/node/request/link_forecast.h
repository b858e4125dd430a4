/* Predicts how long a command of this node would spend on slow links: on its way to the leader, and from there to a
 * quorum and back to this node. The rates and queues of other members' links come from their reports (cluster/links.h). */
#ifndef COORDD_NODE_REQUEST_LINK_FORECAST_H
#define COORDD_NODE_REQUEST_LINK_FORECAST_H

#include <stdint.h>

struct node;

/* Returns 0 if none of these links is known to be slow. With 0 bytes, the result is the wait in their queues. */
uint64_t link_forecast_ms(const struct node *node, uint64_t bytes);

#endif
