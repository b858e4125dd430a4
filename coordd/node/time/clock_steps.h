/* The leader sets the cluster's wall time when it is a second or more away from the correct time. */
#ifndef COORDD_NODE_TIME_CLOCK_STEPS_H
#define COORDD_NODE_TIME_CLOCK_STEPS_H

#include <stdint.h>

struct node;

struct clock_steps {
    uint64_t retry_ms; /* No further step is proposed before this time. */
};

void clock_steps_propose(struct node *node);

#endif
