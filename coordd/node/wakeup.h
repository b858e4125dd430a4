/* Computes how long the node thread may sleep, from the deadlines of all modules. */
#ifndef COORDD_NODE_WAKEUP_H
#define COORDD_NODE_WAKEUP_H

#include <stdint.h>

struct node;

/* Returns the time at which the next turn must start even without input; 0 means immediately. */
uint64_t wakeup_next_ms(struct node *node);

#endif
