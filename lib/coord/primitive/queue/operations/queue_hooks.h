/* The engine's hooks for what is attached to a lease or a wait: claimed tasks and waiting claims.
 * struct primitive (operation.h) has their contracts. The hooks for timers and deferred work are in queue_work.h. */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_HOOKS_H
#define COORDD_COORD_PRIMITIVE_QUEUE_HOOKS_H

#include "coord/primitive/queue/queue.h"
#include "coord/txn/fence.h"

/* `tag` is that of a claimed task or of a waiting claim. */
void queue_lease_ended(struct apply *apply, uint64_t lease, struct slice tag, enum end_reason reason);
bool queue_is_orphan(struct apply *apply, uint64_t lease, struct slice tag);
void queue_wait_ended(struct apply *apply, uint64_t index, struct slice tag, enum end_reason reason);
void queue_wait_moved(struct apply *apply, struct slice tag, uint64_t wait_ms);
struct slice queue_tag_path(struct apply *apply, struct slice tag);
const struct yield_request *queue_yield(struct apply *apply, struct slice tag);
void queue_former_ended(struct apply *apply, const struct former *former, enum end_reason reason);
extern const struct fence_kind queue_fences[];

#endif
