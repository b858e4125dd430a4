/* Serves a claim on several queues, or lets it wait in all of them (queue_claim_any_row.h). The handler of
 * queue.claim_any is in queue_claim.h. */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_CLAIM_ANY_H
#define COORDD_COORD_PRIMITIVE_QUEUE_CLAIM_ANY_H

#include "coord/primitive/queue/contract/queue_claim_fields.h"
#include "coord/primitive/queue/rows/queue_waiter_row.h"

/* Responds with an error and returns false if the caller may not make this claim. */
bool claim_any_admits(struct apply *apply, const struct claim_ask *request, bool in_next);
/* Responds to the current request, or lets it wait. No queue may be loaded. */
void claim_any_take(struct apply *apply, const struct claim_ask *request, struct queue_waiter waiter);

#endif
