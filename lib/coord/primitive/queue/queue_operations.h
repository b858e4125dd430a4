/* The arguments, results and apply functions of the operations, for the table in queue.c. */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_OPERATIONS_H
#define COORDD_COORD_PRIMITIVE_QUEUE_OPERATIONS_H

#include "coord/primitive/queue/queue.h"

/* The first field of every argument table that names a queue. */
#define QUEUE_FIELD(structure)                                                                               \
    FIELD(1, NAME, structure, queue, "queue", .flags = FIELD_REQUIRED, .max = 255,                           \
          .about = "Name of the queue.")
extern const struct record queue_name_record; /* Describes struct queue_name_args. */
struct queue_name_args {
    struct slice queue;
};
/* The details of error responses. Each operation uses one of these records:
 * - queue_refused_record (queue_enqueue.c) has queue, paused, draining, len and max_len, and the id and
 *   state of the live task that owns the key.
 * - claim_refused_record has queue, id, state, attempt, worker and since. */
extern const struct record queue_refused_record, claim_refused_record;

/* queue_enqueue.c */
extern const struct record queue_enqueue_record, queue_enqueued_record, queue_enqueue_many_record,
    queue_enqueued_many_record;
void queue_enqueue_one(struct apply *apply, const void *args);
void queue_enqueue_many(struct apply *apply, const void *args); /* Enqueues all of the tasks or none. */
/* queue_claim.c */
extern const struct record queue_claim_record, queue_claim_any_record, queue_claimed_record,
    queue_next_record, queue_next_result_record, queue_unclaim_record;
void queue_claim(struct apply *apply, const void *args);
void queue_claim_any(struct apply *apply, const void *args);
/* Returns whether a successful response contained tasks and all of those claims have since ended. */
bool queue_claim_is_over(struct apply *apply, const struct operation_result *answer);
/* Copies a queue.next result without its claimed tasks. Returns NULL unless the request finished tasks. */
const struct operation_result *queue_finished_only(struct apply *apply,
                                                   const struct operation_result *result);
void queue_next(struct apply *apply, const void *args);
/* Returns the tasks of an undelivered claim, which {queue, token, lease} identifies, to the queue. */
void queue_unclaim(struct apply *apply, const void *args);
/* queue_finish_operations.c */
/* queue_told_record describes a task after the operation: id, queue, state, attempts, failures, losses,
 * releases, not_before and cancel_requested. */
extern const struct record queue_complete_record, queue_fail_record, queue_release_record,
    queue_progress_record, queue_extend_record, queue_extended_record, queue_cancel_record, queue_told_record;
void queue_complete(struct apply *apply, const void *args);
void queue_fail(struct apply *apply, const void *args);
void queue_release(struct apply *apply, const void *args);
void queue_progress(struct apply *apply, const void *args);
/* Names the claim's lease as the one to renew (OPERATION_RENEWAL). */
void queue_extends(struct apply *apply, const void *args);
void queue_extended(struct apply *apply, const void *args, const struct renewal *renewals, size_t count);
void queue_cancel(struct apply *apply, const void *args);
/* queue_config.c, queue_operator.c */
extern const struct record queue_put_record, queue_patch_record, queue_delete_record, queue_deleted_record,
    queue_purge_record, queue_purged_record, queue_redrive_record, queue_redriven_record;
void queue_put(struct apply *apply, const void *args);
void queue_patch(struct apply *apply, const void *args);
void queue_delete(struct apply *apply, const void *args);
void queue_pause(struct apply *apply, const void *args);
void queue_resume(struct apply *apply, const void *args);
void queue_drain(struct apply *apply, const void *args);
void queue_purge(struct apply *apply, const void *args);
void queue_redrive(struct apply *apply, const void *args);
/* queue_view.c, queue_view_task.c */
extern const struct record queue_view_record, queue_list_args_record, queue_list_record, task_get_record,
    task_view_record, task_list_args_record, task_list_record, worker_list_args_record, worker_list_record;
/* Returns a struct of queue_view_record. The queue must have been saved. */
struct queue_view *queue_shown(struct queue *queue);
extern const struct record queue_get_record, queue_item_record;
const void *queue_item(struct apply *apply, struct slice name); /* Returns the queue as lists show it. */
/* Returns how long the queue's oldest task in this state has been in it, or 0 if there is none. */
uint64_t queue_oldest_ms(struct queue *queue, enum task_state state);
void queue_get(struct apply *apply, const void *args);
void queue_list(struct apply *apply, const void *args);
/* With `wait`, responds with OUTCOME_UNCHANGED until the task is terminal. */
void queue_get_task(struct apply *apply, const void *args);
void queue_watch_task(struct arena *arena, const void *args, struct watch_request *request);
void queue_list_tasks(struct apply *apply, const void *args);
void queue_list_workers(struct apply *apply, const void *args);

#endif
