#include "coord/primitive/queue/operations/queue_claim_any.h"

#include "base/min_max.h"
#include "coord/access/access.h"
#include "coord/budget.h"
#include "coord/primitive/queue/rows/queue_claim_any_row.h"
#include "coord/primitive/queue/rows/queue_row.h"
#include "coord/primitive/queue/rows/queue_worker.h"
#include "coord/primitive/queue/transitions/queue_dispatch.h"
#include "coord/primitive/queue/transitions/queue_lease.h"
#include "coord/primitive/queue/transitions/queue_waiters.h"

enum { BUDGET_QUEUE = 25 }; /* The cost of each queue of a claim (coord/budget.h). */

/* The rights of a wait are rechecked only on the operation's own paths, so queue.next cannot wait here. */
bool claim_any_admits(struct apply *apply, const struct claim_ask *request, bool in_next)
{
    const struct slice *names = request->queues.items;
    if (!request->queues.count) return apply_invalid(apply, SLICE("queues must name at least one queue"));
    if (in_next && request->wait_ms)
        return apply_invalid(apply, SLICE("claim.queues and claim.wait cannot be combined; to wait for "
                                          "several queues, use POST /v1/claims"));
    for (size_t i = 0; i < request->queues.count; i++) {
        if (in_next && !access_allows(apply, MAY_USE, access_path(apply->arena, "/queues/", names[i])))
            return false;
        for (size_t earlier = 0; earlier < i; earlier++)
            if (slice_equal(names[earlier], names[i]))
                return apply_invalid(apply, arena_printf(apply->arena,
                                                         "queues contains %.*s twice; list each queue once",
                                                         SLICE_ARGS(names[i])));
    }
    return true;
}

struct source {
    struct slice name;
    uint64_t rank;
    bool has_ready;
    enum share_end end; /* Why the queue gave the claim nothing. */
};

struct survey {
    struct source *sources;    /* In the order in which they are tried. */
    uint64_t claimed, waiting; /* The highest counts of any of the queues. */
};

/* A fair claim begins with the queue that has gone longest without serving a claim on several queues. */
static struct survey survey_queues(struct apply *apply, const struct claim_ask *request)
{
    struct survey survey = {.sources =
                                arena_alloc(apply->arena, request->queues.count * sizeof(struct source))};
    for (size_t i = 0; i < request->queues.count; i++) {
        struct queue queue;
        queue_load(&queue, apply, ((const struct slice *)request->queues.items)[i]);
        survey.claimed = larger(survey.claimed, queue.row.counts[TASK_CLAIMED]);
        survey.waiting = larger(survey.waiting, queue_waiting(&queue));
        uint64_t rank = request->order == CLAIM_STRICT ? 0 : queue.row.served_any;
        size_t at = i;
        for (; at && survey.sources[at - 1].rank > rank; at--) survey.sources[at] = survey.sources[at - 1];
        survey.sources[at] = (struct source){queue.name, rank, queue.row.counts[TASK_READY] > 0, SHARE_DONE};
    }
    budget_spend(apply, request->queues.count * BUDGET_QUEUE);
    budget_move(apply, request->queues.count * CLAIM_ANY_MOVED_QUEUE);
    return survey;
}

/* Returns whether the claim got tasks and its response. */
static bool take_from(struct apply *apply, struct source *source, const struct queue_waiter *waiter)
{
    struct queue queue;
    bool served;
    if (!source->has_ready) return false;
    queue_load(&queue, apply, source->name);
    source->end = queue_share(&queue, waiter, &served);
    queue_share_later(&queue, source->end);
    queue_save(&queue);
    return served;
}

static void wait_in(struct apply *apply, const struct source *source, const struct queue_waiter *waiter)
{
    struct queue queue;
    queue_load(&queue, apply, source->name);
    queue.changed = !queue.exists || !queue.row.had_claim_any;
    queue.row.had_claim_any = true;
    queue_waiter_store(&queue, waiter);
    claim_any_set_count(apply, queue.name, claim_any_count(apply, queue.name) + 1);
    if (waiter->lease)
        lease_attach(apply, waiter->lease, QUEUE_CODE, queue_waiter_tag(apply, queue.name, waiter->arrived));
    queue_share_later(&queue, source->end);
    queue_save(&queue);
}

void claim_any_take(struct apply *apply, const struct claim_ask *request, struct queue_waiter waiter)
{
    struct survey survey = survey_queues(apply, request);
    struct slice first = *(const struct slice *)request->queues.items;
    waiter.max = lesser(waiter.max, queue_lease_room(apply, waiter.lease, survey.claimed));
    for (size_t i = 0; waiter.max && i < request->queues.count; i++)
        if (take_from(apply, &survey.sources[i], &waiter)) return;
    if (!waiter.max && !waiter.next) {
        apply_answer(apply, OUTCOME_LEASE_FULL, NULL, NULL);
    } else if (!request->wait_ms || apply->in_txn) {
        worker_note_empty_claim(apply, request->queues, &waiter, true);
        queue_waiter_answer(&(struct queue){.apply = apply, .name = first}, &waiter, 0, NULL, 0);
    } else if (!waiter_has_session(apply, waiter_of(&waiter))) {
        apply_answer(apply, OUTCOME_SESSION_OVER, NULL, NULL);
    } else if (survey.waiting >= QUEUE_WAITERS_MAX) {
        apply_answer(apply, OUTCOME_TOO_MANY_WAITERS, NULL, NULL);
    } else {
        claim_any_store(apply, &waiter, request->queues);
        for (size_t i = 0; i < request->queues.count; i++) wait_in(apply, &survey.sources[i], &waiter);
        waiter_attach(apply, waiter_of(&waiter), QUEUE_CODE, queue_waiter_tag(apply, first, waiter.arrived));
        apply_waits(apply);
    }
}
