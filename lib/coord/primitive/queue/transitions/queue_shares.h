/* Selects the claim that gets a task: the one whose worker holds the fewest tasks of this queue, and among those the oldest.
 * A *share* is one claim with the tasks that it has received so far.
 *
 * Waiting claims are read in order of arrival, and only as far as necessary. The new claim comes last. A *round* considers at
 * most thresholds.dispatch_claims of them. Claims that have ended leave the queue when they are read. */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_SHARES_H
#define COORDD_COORD_PRIMITIVE_QUEUE_SHARES_H

#include "coord/primitive/queue/rows/queue_waiter_row.h"
#include "coord/primitive/queue/rows/queue_worker.h"
#include "coord/thresholds.h"

struct share_worker {
    struct slice name;
    struct worker_row row;
    bool changed;
};

struct share {
    struct queue_waiter waiter;
    struct share_worker *worker; /* NULL if the claim names no worker. */
    bool is_new;                 /* The claim arrived in this entry, so it has no row. */
    bool full;                   /* It gets no further task, although it has asked for more. */
    bool has_suspect;            /* The claim or its lease has a suspect. */
    uint64_t lease, bytes;
    struct claimed_task *tasks;
    size_t count, room;
};

struct sharing {
    struct queue *queue;
    const struct queue_waiter *waiter; /* The new claim, until it is among the shares. */
    struct share shares[DISPATCH_CLAIMS_MAX];
    struct share_worker workers[DISPATCH_CLAIMS_MAX];
    size_t share_count, worker_count;
    struct slice place;    /* The position of the last claim that was read, or empty. */
    size_t leaving;        /* The number of ended claims that were read. */
    bool all;              /* No waiting claim is left to read. */
    bool without_suspects; /* No claim of this round can take a suspect. */
    bool served;           /* The new claim has received tasks. */
};

/* Whether a claim of this round can take another task. It may read one more claim. */
bool sharing_has_room(struct sharing *sharing);
/* Returns the share that gets a task of this size, or NULL if none of this round can take it. A suspect gets a claim
 * to itself, on a lease without another suspect. */
struct share *sharing_choose(struct sharing *sharing, bool suspect, size_t bytes);

#endif
