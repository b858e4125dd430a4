#include "coord/primitive/queue/transitions/queue_waiters.h"

#include "coord/access/access_later.h"
#include "coord/grant/offer.h"
#include "coord/primitive/queue/rows/queue_claim_any_row.h"

void queue_waiter_answer(struct queue *queue, const struct queue_waiter *waiter, uint64_t lease,
                         struct claimed_task *tasks, size_t count)
{
    struct apply *apply = queue->apply;
    struct claimed *claimed = arena_alloc(apply->arena, sizeof *claimed);
    *claimed = (struct claimed){.finished = waiter->finished,
                                .queue = arena_copy(apply->arena, queue->name),
                                .token = count ? tasks[0].token : 0,
                                .lease = lease,
                                .expires = lease,
                                .tasks = {tasks, count}};
    if (count && waiter->answer_index != apply->index) {
        uint64_t code = waiter->next  ? QUEUE_NEXT_CODE
                        : waiter->any ? QUEUE_CLAIM_ANY_CODE
                                      : QUEUE_CLAIM_CODE;
        offer_grant(apply, waiter->answer_index, waiter->origin, 0, operation_by_code(code), OUTCOME_OK,
                    claimed);
    } else {
        apply_answer_to(apply, waiter->answer_index, OUTCOME_OK,
                        waiter->next ? &queue_next_result_record : &queue_claimed_record, claimed);
    }
}

void queue_waiter_enqueue(struct queue *queue, const struct queue_waiter *waiter)
{
    struct apply *apply = queue->apply;
    struct slice what = queue_waiter_tag(apply, queue->name, waiter->arrived);
    queue->row.waiters++;
    queue->changed = true;
    queue_waiter_store(queue, waiter);
    waiter_attach(apply, waiter_of(waiter), QUEUE_CODE, what);
}

void queue_waiter_dequeue(struct queue *queue, const struct queue_waiter *waiter)
{
    struct apply *apply = queue->apply;
    if (waiter->any) {
        claim_any_dequeue(apply, waiter);
        return;
    }
    struct key key = queue_waiter_key(queue->name, waiter->arrived);
    CHECK(queue->row.waiters > 0 && rows_delete(apply->rows, key_slice(&key)));
    queue->row.waiters--;
    queue->changed = true;
    waiter_detach(apply, waiter_of(waiter), QUEUE_CODE,
                  queue_waiter_tag(apply, queue->name, waiter->arrived));
}

enum outcome queue_waiter_refusal(struct apply *apply, const struct queue_waiter *waiter)
{
    return waiter->finished.count ? (enum outcome)0 : access_wait_refusal(apply, waiter->answer_index);
}

/* The tasks that queue.next has finished stay finished, so its response reports them instead of an error. */
void queue_waiter_end(struct queue *queue, const struct queue_waiter *waiter, enum outcome outcome)
{
    bool told = outcome != OUTCOME_LEASE_OVER || rule_holds(queue->apply, RULE_NEXT_REPORTS_FINISHED);
    enum outcome refusal = queue_waiter_refusal(queue->apply, waiter);
    queue_waiter_dequeue(queue, waiter);
    if (refusal)
        apply_answer_to(queue->apply, waiter->answer_index, refusal, NULL, NULL);
    else if (waiter->next && told)
        queue_waiter_answer(queue, waiter, 0, NULL, 0);
    else
        apply_answer_to(queue->apply, waiter->answer_index, outcome, NULL, NULL);
}

void queue_waiters_end(struct queue *queue, enum outcome outcome)
{
    struct slice place = {0};
    struct queue_waiter waiter;
    while (queue_waiter_next(queue, &place, &waiter))
        if (!waiter.any) queue_waiter_end(queue, &waiter, outcome);
}
