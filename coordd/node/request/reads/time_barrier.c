/* See time_barrier.h. */
#include "coordd/node/request/reads/time_barrier.h"

#include "base/min_max.h"
#include "coord/coord.h"
#include "coord/history/time_search.h"
#include "coord/lease/lease.h"
#include "coord/primitive/kv/kv_time.h"
#include "coord/wall_time.h"
#include "coordd/node/context.h"
#include "coordd/node/request/pending.h"

enum {
    AHEAD_MAX_MS = 1000, /* A client's clock may be this far ahead. */
    RETRY_MS = 10
};

uint64_t time_barrier_ms(const struct call *call)
{
    uint64_t at_ms = kv_latest_time_ms(call->work.operation, call->work.args);
    return at_ms > call->request.since_time_ms ? at_ms : call->request.since_time_ms;
}

static void reject_future(struct node *node, struct call *call, uint64_t now_ms)
{
    struct buffer detail = {0};
    buffer_add_text(&detail, "the time is in the future; the cluster's time is ");
    json_time(&(struct json){.out = &detail}, now_ms);
    struct answer answer = {.outcome = OUTCOME_REVISION_AHEAD,
                            .detail = arena_copy(&call->arena, buffer_slice(&detail))};
    buffer_free(&detail);
    pending_reply(node->pending, call, &answer, node->apply.index);
}

/* Any command that is in flight will advance the time as well. */
static void advance_time(struct node *node)
{
    uint64_t session = node->request.session.id;
    struct wait_cancel_args nothing = {session >> LEASE_ENTRY_BITS, END_TIMEOUT, false};
    struct time_barrier *barrier = &node->request.time_barrier;
    if (!session || node->request.proposals.count || node->now_ms < barrier->proposed_ms + RETRY_MS) return;
    barrier->proposed_ms = node->now_ms;
    proposals_add_own(node, operation_wait_cancel, &nothing);
}

bool time_barrier_holds(struct node *node, struct call *call)
{
    uint64_t time_ms = time_barrier_ms(call);
    if (!time_ms) return false;
    uint64_t ahead_ms = wall_time_ahead_ms(node->rows), now_ms = node_read_time_ms(node) + ahead_ms;
    if (time_ms < (call->request.stale ? now_ms : state_mark(node->contents.state).time_ms + ahead_ms)) {
        /* A time before the history becomes revision 0, which is treated like any other old revision. A long poll
         * comes here again after its wait, during which `since` may have advanced. */
        if (call->request.since_time_ms)
            call->work.since =
                larger(call->work.since, history_revision_at(node->rows, call->request.since_time_ms));
        return false;
    }
    if (time_ms > now_ms + AHEAD_MAX_MS) {
        reject_future(node, call, now_ms);
    } else if (node->disk.saving.blocked ||
               node->now_ms > call->work.arrived_ms + AHEAD_MAX_MS + node_hold_ms(node)) {
        pending_refuse(
            node->pending, call, OUTCOME_NO_QUORUM,
            "this node cannot confirm that it has all changes up to that time; retry on another node");
    } else {
        if (time_ms < now_ms) advance_time(node);
        node->request.time_barrier.retry_ms = node->now_ms + RETRY_MS;
        postponed_add(node, call);
    }
    return true;
}
