/* The rows and tags of claims that wait for tasks. */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_WAITER_ROW_H
#define COORDD_COORD_PRIMITIVE_QUEUE_WAITER_ROW_H

#include "coord/grant/waiters.h"
#include "coord/primitive/queue/queue.h"

/* A claim that waits, or that may have to wait. */
struct queue_waiter {
    struct slice worker;
    uint64_t max, ttl_ms, lease;
    uint64_t arrived, since_ms; /* `arrived` is the index of its entry, and its place. */
    uint64_t answer_index, origin;
    struct list finished; /* struct finished: what queue.next finished before it waited. */
    bool next;            /* The response has the form of queue.next. */
    bool any;             /* The claim names several queues (queue_claim_any_row.h). */
    /* A suspect task found on its lease, or 0. This saves searching a lease that may have thousands. */
    uint64_t suspect;
};

extern const struct record queue_waiter_record;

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
/* Writes the waiter's row in this queue. */
void queue_waiter_store(struct queue *queue, const struct queue_waiter *waiter);

#endif
