/* Finds out what the tasks of some queues are waiting for. */
#ifndef COORDD_SANDBOX_BACKLOG_H
#define COORDD_SANDBOX_BACKLOG_H

#include "coord/codec/record.h"
#include "coordd/node/time/skipping.h"

#define BACKLOG_EMPTY UINT64_MAX

/* Returns 0 if a worker has a task or can claim one. Otherwise it returns how far the clock can jump before that may
 * change, or BACKLOG_EMPTY if time does nothing for any ready or claimed task. The node must have settled. */
uint64_t backlog_wait_ms(struct node *node, const struct skip *skip, struct list queues);

#endif
