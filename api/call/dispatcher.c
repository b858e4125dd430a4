#include "api/call/call_internal.h"

#include "api/call/clock_ns.h"
#include "api/call/decoded_size.h"
#include "base/memory_share.h"
#include "base/min_max.h"

#include <stdlib.h>

size_t dispatcher_calls_max(const struct dispatcher_shared *shared)
{
    enum { CALL_BYTES = 4096, CALLS_PER_WAIT = 4 };
    return lesser(memory_share(MEMORY_CLIENTS) / CALL_BYTES, CALLS_PER_WAIT * dispatcher_waits_max(shared));
}

size_t dispatcher_waits_max(const struct dispatcher_shared *shared)
{
    return larger(shared->waits_max, CALLS_WAITING_MIN);
}

size_t dispatcher_streams_max(const struct dispatcher_shared *shared)
{
    return shared->streams_max ? shared->streams_max : STREAMS_DEFAULT_MIN;
}

void dispatcher_open(struct dispatcher *dispatcher, struct dispatcher_shared *shared, struct metrics *metrics)
{
    inbox_open(&dispatcher->inbox, shared->mailbox);
    dispatcher->shared = shared;
    dispatcher->metrics = metrics;
    dispatcher->view = mailbox_view(shared->mailbox);
    dispatcher->calls_max = dispatcher_calls_max(shared) / shared->threads;
    dispatcher->waiting_max = dispatcher_waits_max(shared) / shared->threads;
}

void dispatcher_close(struct dispatcher *dispatcher)
{
    CHAIN_EACH (notice, &dispatcher->barriers, link) free(notice);
    CHAIN_EACH (notice, &dispatcher->next_barriers, link) free(notice);
    streams_discard_batches(dispatcher);
    heap_free(&dispatcher->deadlines);
    digest_cache_free(&dispatcher->digests);
    inbox_close(&dispatcher->inbox);
}

uint64_t dispatcher_now_ns(struct dispatcher *dispatcher)
{
    if (!dispatcher->now_ns) dispatcher->now_ns = clock_ns(CLOCK_BOOTTIME);
    return dispatcher->now_ns;
}

const struct node_view *dispatcher_view(struct dispatcher *dispatcher)
{
    if (!dispatcher->view_checked)
        mailbox_view_newer(dispatcher->shared->mailbox, &dispatcher->view_version, &dispatcher->view);
    dispatcher->view_checked = true;
    return &dispatcher->view;
}

/* --- responses --- */

static void update_gauges(struct dispatcher *dispatcher)
{
    metric_set(&dispatcher->metrics->under_way, dispatcher->call_count);
    metric_set(&dispatcher->metrics->waiting, dispatcher->waiting_count);
}

/* Encoding a large response takes a millisecond or more, so large responses are queued and sent one in each
 * pass. A stream's response is never queued: it is short even if its request was large, and it must precede
 * the stream's events. */
static void finish_calls(struct dispatcher *dispatcher, struct call_chain calls)
{
    CHAIN_EACH (call, &calls, link) {
        if (response_is_large(call) && !call->stream)
            CHAIN_APPEND(&dispatcher->large, call, link);
        else
            call_finish(dispatcher, call);
    }
    update_gauges(dispatcher);
}

static void finish_large_call(struct dispatcher *dispatcher)
{
    struct call *call = dispatcher->large.first;
    CHAIN_REMOVE(&dispatcher->large, call, link);
    call_finish(dispatcher, call);
    update_gauges(dispatcher);
}

void dispatcher_receive(struct dispatcher *dispatcher)
{
    struct inbox inbox = inbox_take(&dispatcher->inbox);
    CHAIN_SPLICE(&dispatcher->next_barriers, &inbox.barriers, link);
    finish_calls(dispatcher, inbox.calls);
    streams_receive(dispatcher, inbox.batches);
}

void dispatcher_wake(struct dispatcher *dispatcher)
{
    inbox_wake(&dispatcher->inbox);
}

/* --- passes --- */

bool dispatcher_begin_pass(struct dispatcher *dispatcher)
{
    decoded_size_begin_pass();
    bool busy = dispatcher->barriers.first || dispatcher->large.first;
    dispatcher->now_ns = 0;
    dispatcher->view_checked = false;
    pool_evict(dispatcher->shared->pool, &dispatcher->readers, dispatcher->shared->threads);
    if (dispatcher->large.first) finish_large_call(dispatcher);
    return busy;
}

void dispatcher_gather(struct dispatcher *dispatcher, struct call *call)
{
    CHAIN_REMOVE(&dispatcher->submitted, call, link);
    CHAIN_APPEND(&dispatcher->gathered, call, link);
}

static uint64_t gathered_until_ms(const struct dispatcher *dispatcher)
{
    return dispatcher->gathered.first ? dispatcher->gathered.first->request.arrived_ms + GATHER_MS
                                      : UINT64_MAX;
}

static bool has_due_calls(struct dispatcher *dispatcher)
{
    if (dispatcher->submitted.first) return true;
    return dispatcher->gathered.first && (dispatcher_has_barrier(dispatcher) || dispatcher->draining ||
                                          dispatcher_now_ms(dispatcher) >= gathered_until_ms(dispatcher));
}

static void submit_calls(struct dispatcher *dispatcher)
{
    if (!has_due_calls(dispatcher)) return;
    update_gauges(dispatcher);
    CHAIN_SPLICE(&dispatcher->gathered, &dispatcher->submitted, link);
    mailbox_submit(dispatcher->shared->mailbox, dispatcher->gathered);
    dispatcher->gathered = (struct call_chain){0};
}

static void answer_barriers(struct dispatcher *dispatcher)
{
    CHAIN_EACH (notice, &dispatcher->barriers, link) mailbox_notify(dispatcher->shared->mailbox, notice);
    dispatcher->barriers = (struct notice_chain){0};
}

void dispatcher_postpone_barrier(struct dispatcher *dispatcher)
{
    dispatcher->barrier_passes++;
}

void dispatcher_end_pass(struct dispatcher *dispatcher, size_t passes_to_read_all)
{
    submit_calls(dispatcher);
    if (dispatcher->barriers.first && --dispatcher->barrier_passes == 0) answer_barriers(dispatcher);
    if (!dispatcher->barriers.first && dispatcher->next_barriers.first) {
        CHAIN_SPLICE(&dispatcher->barriers, &dispatcher->next_barriers, link);
        dispatcher->barrier_passes = passes_to_read_all ? passes_to_read_all : 1;
    }
}

/* --- deadlines and shutdown --- */

uint64_t dispatcher_deadline_ms(const struct dispatcher *dispatcher)
{
    uint64_t holds_ms = dispatcher->holds.first ? dispatcher->holds_check_ms : UINT64_MAX;
    uint64_t calls_ms = earliest_ms(&dispatcher->deadlines, gathered_until_ms(dispatcher));
    return lesser(calls_ms, lesser(holds_ms, pool_retry_ms(&dispatcher->starved)));
}

void dispatcher_expire(struct dispatcher *dispatcher, uint64_t now_ms)
{
    for (struct timer *first; (first = heap_first(&dispatcher->deadlines)) && first->at_ms <= now_ms;)
        call_time_out(CONTAINER_OF(first, struct exchange, deadline));
    streams_expire_holds(dispatcher, now_ms);
    pool_retry(&dispatcher->starved, now_ms);
}

void dispatcher_drain(struct dispatcher *dispatcher)
{
    dispatcher->draining = true;
    if (dispatcher->gathered.first) submit_calls(dispatcher);
    dispatcher_receive(dispatcher);
    while (dispatcher->large.first) finish_large_call(dispatcher);
    while (dispatcher->batches.first) streams_receive(dispatcher, (struct batch_chain){0});
    /* The node never took these calls, so the clients can safely retry them. */
    for (struct timer *first; (first = heap_first(&dispatcher->deadlines));)
        call_fail(CONTAINER_OF(first, struct exchange, deadline),
                  &(struct problem){.outcome = OUTCOME_SHUTTING_DOWN});
    streams_cancel_all(dispatcher);
}
