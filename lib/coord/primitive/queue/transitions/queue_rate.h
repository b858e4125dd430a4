/* The rate limits of queues and lanes. They use the generic cell rate algorithm (GCRA, ITU-T I.371), in microseconds. */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_RATE_H
#define COORDD_COORD_PRIMITIVE_QUEUE_RATE_H

#include "coord/primitive/queue/queue.h"

/* Returns whether the rate (GCRA) allows one more task now. If it does not, *at_ms is when it will. */
bool rate_allows(uint64_t rate, const struct queue_config *config, uint64_t rate_us, uint64_t now_ms,
                 uint64_t *at_ms);
/* Returns the new `rate_us` after one more task. */
uint64_t rate_taken(uint64_t rate, const struct queue_config *config, uint64_t rate_us, uint64_t now_ms);
/* The time between two tasks, and how far a burst may run ahead of that. The rate must not be 0. */
uint64_t rate_interval_us(uint64_t rate, const struct queue_config *config);
uint64_t rate_slack_us(uint64_t rate, const struct queue_config *config);

#endif
