/* The statistics of each worker in each queue. A worker without a name has none. */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_WORKER_H
#define COORDD_COORD_PRIMITIVE_QUEUE_WORKER_H

#include "coord/primitive/queue/rows/queue_waiter_row.h"

extern const struct record worker_row_record;

void worker_load(struct apply *apply, struct slice queue, struct slice worker, struct worker_row *row);
void worker_save(struct apply *apply, struct slice queue, struct slice worker, const struct worker_row *row);
/* Code that changes a loaded queue uses these instead. They may postpone a write until queue_save, which
 * calls queue_worker_flush. */
void queue_worker_get(struct queue *queue, struct slice worker, struct worker_row *row);
void queue_worker_put(struct queue *queue, struct slice worker, const struct worker_row *row);
void queue_worker_flush(struct queue *queue);
extern const struct object_kind queue_workers_kept; /* Each name is (queue 0 worker). */
/* Returns when the worker last claimed a task, or when its last attempt or empty claim ended. */
uint64_t worker_seen_ms(const struct worker_row *row);
/* Returns since when a worker without tasks has been waiting, if it can be expected to claim again at
 * `at_ms`. Otherwise returns 0. */
uint64_t worker_idle_since(const struct worker_row *row, uint64_t at_ms);
/* The same for a worker whose claim arrived at `claim_ms`. Claims that follow each other count as one wait. */
uint64_t worker_waiting_since(const struct worker_row *row, uint64_t claim_ms);
/* Records in each of `queues` (struct slice) that the claim has ended without tasks. `connected` is false
 * if its client, its node or its lease has disappeared. */
void worker_note_empty_claim(struct apply *apply, struct list queues, const struct queue_waiter *waiter,
                             bool connected);

#endif
