#include "api/call/call_internal.h"

#include "base/memory_share.h"

#include <stdlib.h>
#include <time.h>

size_t dispatcher_calls_max(void)
{
    enum { CALL_BYTES = 4096 };
    size_t fitting = memory_share(MEMORY_CLIENTS) / CALL_BYTES;
    return fitting < CALLS_MAX ? fitting : CALLS_MAX;
}

void dispatcher_open(struct dispatcher *dispatcher, struct dispatcher_shared *shared, struct metrics *metrics)
{
    inbox_open(&dispatcher->inbox, shared->mailbox);
    dispatcher->shared = shared;
    dispatcher->metrics = metrics;
    dispatcher->view = mailbox_view(shared->mailbox);
    dispatcher->submitted_end = &dispatcher->submitted;
    dispatcher->large_end = &dispatcher->large;
    dispatcher->batches_end = &dispatcher->batches;
    dispatcher->calls_max = dispatcher_calls_max() / shared->threads;
    dispatcher->waiting_max = CALLS_WAITING_MAX / shared->threads;
    dispatcher->streams_max = shared->streams_max / shared->threads;
    if (!dispatcher->streams_max) dispatcher->streams_max = shared->streams_max ? 1 : STREAMS_MAX_DEFAULT;
}

static void free_barriers(struct notice *notice)
{
    for (struct notice *next; notice; notice = next) {
        next = notice->next;
        free(notice);
    }
}

void dispatcher_close(struct dispatcher *dispatcher)
{
    free_barriers(dispatcher->barriers);
    free_barriers(dispatcher->next_barriers);
    streams_discard_batches(dispatcher);
    heap_free(&dispatcher->deadlines);
    inbox_close(&dispatcher->inbox);
}

uint64_t dispatcher_now_ns(struct dispatcher *dispatcher)
{
    if (!dispatcher->now_ns) {
        struct timespec now;
        clock_gettime(CLOCK_BOOTTIME, &now);
        dispatcher->now_ns = (uint64_t)now.tv_sec * 1000000000 + (uint64_t)now.tv_nsec;
    }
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
static void finish_calls(struct dispatcher *dispatcher, struct call *calls)
{
    for (struct call *call = calls, *next; call; call = next) {
        next = call->next;
        if (!response_is_large(call) || call->stream) {
            call_finish(dispatcher, call);
            continue;
        }
        call->next = NULL;
        *dispatcher->large_end = call;
        dispatcher->large_end = &call->next;
    }
    update_gauges(dispatcher);
}

static void finish_large_call(struct dispatcher *dispatcher)
{
    struct call *call = dispatcher->large;
    dispatcher->large = call->next;
    if (!dispatcher->large) dispatcher->large_end = &dispatcher->large;
    call_finish(dispatcher, call);
    update_gauges(dispatcher);
}

void dispatcher_receive(struct dispatcher *dispatcher)
{
    struct inbox inbox = inbox_take(&dispatcher->inbox);
    struct notice **end = &dispatcher->next_barriers;
    while (*end) end = &(*end)->next;
    *end = inbox.barriers;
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
    bool busy = dispatcher->barriers || dispatcher->large;
    dispatcher->now_ns = 0;
    dispatcher->view_checked = false;
    if (dispatcher->large) finish_large_call(dispatcher);
    return busy;
}

static void submit_calls(struct dispatcher *dispatcher)
{
    if (!dispatcher->submitted) return;
    update_gauges(dispatcher);
    mailbox_submit(dispatcher->shared->mailbox, dispatcher->submitted);
    dispatcher->submitted = NULL;
    dispatcher->submitted_end = &dispatcher->submitted;
}

static void answer_barriers(struct dispatcher *dispatcher)
{
    while (dispatcher->barriers) {
        struct notice *notice = dispatcher->barriers;
        dispatcher->barriers = notice->next;
        mailbox_notify(dispatcher->shared->mailbox, notice);
    }
}

void dispatcher_postpone_barrier(struct dispatcher *dispatcher)
{
    dispatcher->barrier_passes++;
}

void dispatcher_end_pass(struct dispatcher *dispatcher, size_t passes_to_read_all)
{
    submit_calls(dispatcher);
    if (dispatcher->barriers && --dispatcher->barrier_passes == 0) answer_barriers(dispatcher);
    if (!dispatcher->barriers && dispatcher->next_barriers) {
        dispatcher->barriers = dispatcher->next_barriers;
        dispatcher->next_barriers = NULL;
        dispatcher->barrier_passes = passes_to_read_all ? passes_to_read_all : 1;
    }
}

/* --- deadlines and shutdown --- */

uint64_t dispatcher_deadline_ms(const struct dispatcher *dispatcher)
{
    const struct timer *first = heap_first(&dispatcher->deadlines);
    uint64_t at_ms = LIST_EMPTY(&dispatcher->holds) ? UINT64_MAX : dispatcher->holds_check_ms;
    return first && first->at_ms < at_ms ? first->at_ms : at_ms;
}

void dispatcher_expire(struct dispatcher *dispatcher, uint64_t now_ms)
{
    for (struct timer *first; (first = heap_first(&dispatcher->deadlines)) && first->at_ms <= now_ms;)
        call_time_out(CONTAINER_OF(first, struct exchange, deadline));
    streams_expire_holds(dispatcher, now_ms);
}

void dispatcher_drain(struct dispatcher *dispatcher)
{
    dispatcher->draining = true;
    dispatcher_receive(dispatcher);
    while (dispatcher->large) finish_large_call(dispatcher);
    while (dispatcher->batches) streams_receive(dispatcher, NULL);
    /* The node never took these calls, so the clients can safely retry them. */
    for (struct timer *first; (first = heap_first(&dispatcher->deadlines));)
        call_fail(CONTAINER_OF(first, struct exchange, deadline),
                  &(struct problem){.outcome = OUTCOME_SHUTTING_DOWN});
    streams_cancel_all(dispatcher);
}
