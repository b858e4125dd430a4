/* What the files that handle claims share: queue_claim.c (the operations), queue_dispatch.c (dispatching),
 * queue_waiters.c (waiting claims) and queue_worker.c (the statistics of workers). */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_CLAIM_H
#define COORDD_COORD_PRIMITIVE_QUEUE_CLAIM_H

#include "coord/primitive/queue/queue.h"
#include "coord/object/waiters.h"

enum {
    /* The longest worker name. It must fit into a key after an index and a queue's name. */
    QUEUE_WORKER_MAX = 240,
    QUEUE_LEASE_TASKS_MAX = 4096, /* The most tasks of one queue on one lease. */
};

/* The response to queue.claim or queue.next. */
struct claimed {
    struct list finished; /* struct finished */
    struct slice queue;
    /* `expires` holds the lease's ID, which FIELD_REMAINING turns into a duration. */
    uint64_t token, lease, expires;
    struct list tasks; /* struct claimed_task */
};

/* The outcome of a parent task, as its child's worker receives it. */
struct task_input {
    struct slice id, result;
    uint64_t state;
};

struct claimed_task {
    struct task_content content;
    struct slice id, queue, key, group, progress, origin, error;
    uint64_t token, attempts, failures, losses, priority, lease, expires;
    uint64_t enqueued_ms, timeout_ms, deadline_ms, dead_reason;
    struct list inputs; /* struct task_input */
};

/* A claim that waits, or that may have to wait. */
struct queue_waiter {
    struct slice worker;
    uint64_t max, ttl_ms, lease;
    uint64_t arrived, since_ms; /* `arrived` is the index of its entry, and its place. */
    uint64_t answer_index, origin;
    struct list finished; /* struct finished: what queue.next finished before it waited. */
    bool next;            /* The response has the form of queue.next. */
    bool any;             /* The claim names several queues (queue_claim_any.h). */
    /* A suspect task found on its lease, or 0. This saves searching a lease that may have thousands. */
    uint64_t suspect;
};

/* queue_worker.c */
extern const struct object_kind queue_workers_kept; /* Each name is (queue 0 worker). */
extern const struct record worker_row_record;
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

/* Responds to the claim with `count` tasks, which must be in the arena. If there are any, the grant may be
 * provisional (offer.h). */
void queue_waiter_answer(struct queue *queue, const struct queue_waiter *waiter, uint64_t lease,
                         struct claimed_task *tasks, size_t count);

/* Returns how many tasks a claim may add to the lease, in a queue that has `claimed` claimed tasks. */
uint64_t queue_lease_room(struct apply *apply, uint64_t lease, uint64_t claimed);

/* queue_waiters.c */
struct key queue_waiter_key(struct slice queue, uint64_t arrived);
static inline struct waiter waiter_of(const struct queue_waiter *waiter)
{
    return (struct waiter){waiter->lease, waiter->origin, waiter->answer_index};
}
/* Returns the tag of the claim's lease attachments and of its wait: ('c' queue 0 place). */
struct slice queue_waiter_tag(struct apply *apply, struct slice queue, uint64_t arrived);
bool queue_waiter_parse_tag(struct slice tag, struct slice *queue, uint64_t *arrived);
/* Iterates over the waiting claims in order of arrival. `place` is the cursor and starts empty. */
bool queue_waiter_next(struct queue *queue, struct slice *place, struct queue_waiter *waiter);
void queue_waiter_enqueue(struct queue *queue, const struct queue_waiter *waiter);
/* Writes the waiter's row in this queue. */
void queue_waiter_store(struct queue *queue, const struct queue_waiter *waiter);
void queue_waiter_dequeue(struct queue *queue, const struct queue_waiter *waiter);
/* Removes the waiter and responds with this outcome. A queue.next request also learns what it had
 * finished. */
void queue_waiter_end(struct queue *queue, const struct queue_waiter *waiter, enum outcome outcome);

/* queue_dispatch.c */
enum share_end {
    SHARE_DONE,  /* No task can be dispatched, or no claim is waiting. */
    SHARE_RATE,  /* The queue's rate limit allows no more for now. */
    SHARE_LATER, /* More can be dispatched, but only by a later entry. */
};
/* Dispatches tasks to the waiting claims and to `waiter`, which is a new claim or NULL. Sets *served if
 * the new claim got tasks and its response. */
enum share_end queue_share(struct queue *queue, const struct queue_waiter *waiter, bool *served);
/* Sets a timer or defers work, as `end` requires, so that the waiting claims are served later. */
void queue_share_later(struct queue *queue, enum share_end end);
/* Call this before an attempt ends. If the task is a suspect, claims on the same lease that wait in other
 * queues may now take a suspect, so those queues dispatch again. */
void queue_suspect_ends(struct queue *queue, const struct task *task);

#endif
