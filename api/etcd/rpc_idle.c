/* Supervises RPCs that are open but have no call with the node, so that neither the quotas nor the access checks
 * of a call apply to them: those whose request has not arrived, and Watch streams without a watch.
 *
 * A Watch stream takes one of its client's waiting slots when it opens, and its first watch takes that slot over.
 * An RPC without a slot or a valid credential ends after a second rather than immediately. A client that sends its
 * request in that time thus gets the error for that request, in the form that etcd's clients expect, and the
 * credential needs no separate check. */
#include "api/etcd/rpc_internal.h"

#include "base/resource.h"
#include "coord/access/auth.h"

enum { FIRST_CHECK_MS = 1000, CHECK_INTERVAL_MS = 5000 };

static bool has_flag(const struct rpc *rpc, enum rpc_method_flag flag)
{
    return rpc->method->flags & flag;
}

static bool is_lasting(const struct rpc *rpc)
{
    return rpc->method->flags & (RPC_CLIENT_STREAM | RPC_PUBLIC_STREAM);
}

/* Each renewal is checked, and a failure ends its stream. */
static bool needs_supervision(const struct rpc *rpc)
{
    return !rpc->received || (is_lasting(rpc) && !has_flag(rpc, RPC_VITAL));
}

static bool is_idle(const struct rpc *rpc)
{
    return needs_supervision(rpc) && !rpc->calls.first;
}

static void check_after(struct rpc *rpc, uint64_t delay_ms)
{
    heap_set(&rpc->host->idle, &rpc->idle_check, dispatcher_now_ms(rpc->host->dispatcher) + delay_ms);
}

static bool take_slot(struct rpc *rpc)
{
    struct dispatcher_shared *shared = rpc->host->dispatcher->shared;
    struct arena arena = {0};
    if (rpc->idle_client || !quota_is_on(shared->quota)) return true;
    uint64_t client = client_of(rpc->admission.connection,
                                caller_of(rpc->info.authorization, rpc->info.certificate, shared->admin,
                                          &rpc->host->dispatcher->digests, &arena));
    arena_free(&arena);
    if (client && quota_open(shared->quota, client, QUOTA_WAITING).over != QUOTA_OK) return false;
    rpc->idle_client = client;
    return true;
}

void rpc_release_idle_slot(struct rpc *rpc)
{
    if (rpc->idle_client)
        quota_release(rpc->host->dispatcher->shared->quota, rpc->idle_client, QUOTA_WAITING);
    rpc->idle_client = 0;
}

void rpc_supervise(struct rpc *rpc)
{
    if (is_lasting(rpc) && !has_flag(rpc, RPC_VITAL)) take_slot(rpc);
    check_after(rpc, FIRST_CHECK_MS);
}

/* After any other failure, such as the lack of a leader, the next check tries again. */
static void on_identity(struct rpc *rpc, const struct call *call, void *context)
{
    const struct auth_me *me = call->response.outcome == OUTCOME_OK ? call->response.result : NULL;
    bool anonymous = !rpc->info.authorization.data && !rpc->info.certificate.size;
    (void)context;
    rpc->authenticated = me && (!anonymous || me->all || me->rules.count);
    if (!rpc->authenticated && (me || call->response.outcome == OUTCOME_UNAUTHENTICATED) && is_idle(rpc))
        rpc_fail_call(rpc, &(struct call){.response.outcome = OUTCOME_UNAUTHENTICATED});
}

/* A stream of requests yields before the node has to reject new streams. A single request may be an upload that
 * waits for its turn, so it stays longer. */
static bool must_yield(const struct rpc *rpc)
{
    if (!is_lasting(rpc)) return !pool_admits_overhead(rpc_pool(rpc), POOL_LASTING, 0);
    return rpc->host->rpc_count > rpc->host->dispatcher->calls_max / 2 ||
           !pool_admits_overhead(rpc_pool(rpc), POOL_IDLE, 0);
}

/* A single request has its own timeout, so it needs no slot. Clients open a new stream after Unavailable. */
static void check(struct rpc *rpc)
{
    struct dispatcher *dispatcher = rpc->host->dispatcher;
    if (is_lasting(rpc) && !take_slot(rpc)) {
        resource_count_rejection(RESOURCE_CLIENT_WAITS);
        rpc_finish(rpc, (struct rpc_status){RPC_UNAVAILABLE, ETCD_TOO_MANY_REQUESTS.message});
    } else if (must_yield(rpc)) {
        rpc_finish(rpc, rpc_overloaded(RESOURCE_REQUEST_MEMORY, "this node has too many open streams, and "
                                                                "this one is not in use"));
    } else if (!rpc->authenticated && !has_flag(rpc, RPC_PUBLIC_STREAM) &&
               dispatcher_view(dispatcher)->any_access_on) {
        rpc_submit(rpc, rpc_call_new(rpc, operation_by_name(SLICE("auth.me"))), on_identity, NULL);
    }
}

void rpc_check_idle(struct rpc_host *host, uint64_t now_ms)
{
    for (struct timer *first; (first = heap_first(&host->idle)) && first->at_ms <= now_ms;) {
        struct rpc *rpc = CONTAINER_OF(first, struct rpc, idle_check);
        heap_remove(&host->idle, first);
        if (needs_supervision(rpc)) check_after(rpc, CHECK_INTERVAL_MS);
        if (is_idle(rpc)) check(rpc);
    }
}
