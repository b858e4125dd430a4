/* The promises about claims: which task may be dispatched, what its worker receives, and when a worker may
 * stay idle. */
#ifndef COORDD_TESTS_SIM_TASKS_DISPATCH_H
#define COORDD_TESTS_SIM_TASKS_DISPATCH_H

#include "coord/primitive/queue/contract/queue_claim_fields.h"
#include "tests/sim/tasks/known.h"

/* Call this before the task's state changes to claimed. */
void dispatch_check(const struct known_task *task, uint64_t index);
void dispatch_check_content(const struct known_task *task, const struct claimed_task *claim);
/* Call this after a claim has found no task, although no background work is due. */
void dispatch_check_idle(const struct known_queue *queue);

#endif
