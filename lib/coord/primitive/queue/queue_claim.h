/* What the files about claims share: queue_claim.c (the operations), queue_dispatch.c (sharing out),
 * queue_waiters.c (claims that wait), queue_worker.c (figures of workers). */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_CLAIM_H
#define COORDD_COORD_PRIMITIVE_QUEUE_CLAIM_H

#include "coord/primitive/queue/queue.h"
#include "coord/primitive/waiters.h"

enum {
    QUEUE_WORKER_MAX = 240,       /* a worker's name stands in a key behind an index and a queue's name */
    QUEUE_LEASE_TASKS_MAX = 4096, /* tasks of a queue on one lease */
    QUEUE_PASSED_MAX = 256 /* ready tasks that are looked at for the first that may be handed out now */
};

/* An answer to a claim, or to queue.next. */
struct claimed {
    struct list finished; /* struct finished */
    struct slice queue;
    uint64_t token, lease, expires; /* expires: the lease, for FIELD_REMAINING */
    struct list tasks;              /* struct claimed_task */
};

/* queue_worker.c */
extern const struct object_kind queue_workers_kept; /* names: queue 0 worker */

/* What a task that is needed came to. */
struct task_input {
    struct slice id, result;
    uint64_t state;
};

struct claimed_task {
    struct slice id, payload, key, group, progress, origin;
    uint64_t token, attempts, failures, losses, priority, lease, expires;
    uint64_t enqueued_ms, timeout_ms, deadline_ms;
    struct list inputs; /* struct task_input */
};

/* A claim that waits, or may have to. */
struct queue_waiter {
    struct slice worker;
    uint64_t max, ttl_ms, lease;
    uint64_t arrived, since_ms; /* arrived: index of its entry, its place */
    uint64_t answer_index, origin;
    struct list finished; /* struct finished: what queue.next did before it waited */
    bool next;            /* answered in the shape of queue.next */
    uint64_t suspect;     /* a task that was found on its lease, which may have thousands; 0: none */
};

/* Answers the claim, with no tasks when `count` is 0; else it may be an offer (offer.h). */
void queue_waiter_answer(struct queue *queue, const struct queue_waiter *waiter, uint64_t lease,
                         const struct claimed_task *tasks, size_t count);

/* queue_waiters.c */
static inline struct waiter waiter_of(const struct queue_waiter *waiter)
{
    return (struct waiter){waiter->lease, waiter->origin, waiter->answer_index};
}
/* By what a claim is attached to leases, and waits: 'c' queue 0 place. */
struct slice queue_waiter_tag(struct apply *apply, struct slice queue, uint64_t arrived);
bool queue_waiter_parse_tag(struct slice tag, struct slice *queue, uint64_t *arrived);
/* In order of arrival; `place` is where to go on, empty at first. */
bool queue_waiter_next(struct queue *queue, struct slice *place, struct queue_waiter *waiter);
void queue_waiter_enqueue(struct queue *queue, const struct queue_waiter *waiter);
void queue_waiter_store(struct queue *queue, const struct queue_waiter *waiter); /* its row, which is there */
void queue_waiter_dequeue(struct queue *queue, const struct queue_waiter *waiter);
/* Takes it out of the queue and tells it so; queue.next is told what it had finished. */
void queue_waiter_end(struct queue *queue, const struct queue_waiter *waiter, enum outcome outcome);

/* queue_dispatch.c */
enum share_end {
    SHARE_DONE,  /* nothing is left that may be handed out, or nobody who waits for it */
    SHARE_RATE,  /* until the queue's rate allows more */
    SHARE_LATER, /* there is more, but not for this entry */
};
/* Shares out among the claims that wait and `waiter`, a new one (NULL: none). *served: it got tasks and is
 * answered. */
enum share_end queue_share(struct queue *queue, const struct queue_waiter *waiter, bool *served);
/* Sees to it that those that wait now are looked at again. */
void queue_share_later(struct queue *queue, enum share_end end);
/* The attempt is about to end: claims on its lease that wait in other queues may get a suspect of theirs. */
void queue_suspect_ends(struct queue *queue, const struct task *task);

#endif
