/* Describes a task to the worker that claims it. */
#ifndef COORDD_COORD_PRIMITIVE_TASK_SHOW_H
#define COORDD_COORD_PRIMITIVE_TASK_SHOW_H

#include "coord/primitive/queue/contract/queue_claim_fields.h"
#include "coord/primitive/queue/queue.h"

/* Fills in everything except the token, the lease and the attempts. Returns the task's estimated size in a response. */
size_t task_show(struct apply *apply, const struct task *task, struct claimed_task *shown);

#endif
