/* Makes an expiry barrier wait for renewals that have been read but not yet submitted. A transport holds them
 * while their stream has too many calls in flight or too many unread responses.
 *
 * The barrier waits until each of those streams has caught up once. No lease expires in the meantime, so a
 * stream that takes too long ends with an error, as a renewal that times out does. */
#include "api/etcd/rpc_internal.h"

enum { BARRIER_WAIT_MS = 2000 };

static bool holds_renewals(const struct rpc *rpc)
{
    return rpc->holds_request && (rpc->method->flags & RPC_VITAL);
}

void rpc_set_holding(struct rpc *rpc, bool holds)
{
    rpc->host->renewal_holders -= holds_renewals(rpc);
    rpc->holds_request = holds;
    rpc->host->renewal_holders += holds_renewals(rpc);
}

void rpc_check_barrier(struct rpc_host *host)
{
    if (!dispatcher_barrier_is_due(host->dispatcher)) return;
    uint64_t now_ms = dispatcher_now_ms(host->dispatcher);
    bool first = !host->barrier_ms, waits = false;
    if (first) host->barrier_ms = now_ms;
    for (struct rpc *rpc = host->rpcs.first; rpc && host->renewal_holders; rpc = rpc->link.next) {
        rpc->delays_barrier = holds_renewals(rpc) && (first || rpc->delays_barrier);
        if (rpc->delays_barrier && now_ms >= host->barrier_ms + BARRIER_WAIT_MS)
            rpc_finish(rpc, rpc_overloaded(RESOURCE_RENEWAL_BATCHES,
                                           "this stream sends renewals faster "
                                           "than they are processed or their responses are read"));
        else
            waits |= rpc->delays_barrier;
    }
    if (waits)
        dispatcher_postpone_barrier(host->dispatcher);
    else
        host->barrier_ms = 0;
}
