/* The progress of applying new limits to existing tasks (queue_renew.h).
 *
 *     KEY_QUEUE_PASS 'n' queue -> order id of the last ready task to which new limits have been applied */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_RENEW_ROW_H
#define COORDD_COORD_PRIMITIVE_QUEUE_RENEW_ROW_H

#include "coord/primitive/queue/queue.h"

/* While row.renews is set, returns whether the new limits hold for this ready task and for all claimed ones. */
bool queue_limits_cover(const struct queue *queue, const struct task *task);
/* `last` is NULL if the pass has ended. */
void queue_renew_store_progress(struct queue *queue, const struct task *last);

#endif
