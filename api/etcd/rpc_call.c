/* The calls and streams that an RPC has with the node. Each has its own exchange (api/call/call.h). */
#include "api/etcd/rpc_internal.h"

#include "api/call/backup_piece.h"
#include "base/memory.h"
#include "coord/codec/record_bounds.h"
#include "coord/primitive/backup.h"

enum {
    SHED_INTERVAL_MS = 10,
    /* clientv3 waits 5 s for the first renewal of a lease. This leaves it time to try another node. */
    GO_RENEWAL_TIMEOUT_MS = 3000
};

/* Chunks that wait for capacity. They stay valid because the stream's write is still in flight. */
struct held_chunks {
    struct chunk *chunks[STREAM_CHUNKS_PER_WRITE];
    size_t count;
    bool last;
};

struct rpc_call {
    struct exchange exchange;
    struct rpc *rpc;
    CHAIN_LINK(rpc_call) link;
    struct rpc_call_queue *queue; /* the host's queue that it is in, or NULL */
    CHAIN_LINK(rpc_call) queue_link;
    rpc_done *done;
    const struct rpc_stream_handler *handler; /* NULL unless this is a stream */
    void *context;
    struct call *rejected;   /* a call that was never submitted, with its error */
    struct held_chunks held; /* while it is in host->starved */
    struct pool_waiter waiter;
    bool outlives;
    bool ending; /* The last `chunks` callback is running. */
};

static struct rpc_call *call_of(struct exchange *exchange)
{
    return CONTAINER_OF(exchange, struct rpc_call, exchange);
}

static void enqueue(struct rpc_call *call, struct rpc_call_queue *queue)
{
    call->queue = queue;
    CHAIN_APPEND(queue, call, queue_link);
}

static void dequeue(struct rpc_call *call)
{
    if (call->queue) CHAIN_REMOVE(call->queue, call, queue_link);
    call->queue = NULL;
    pool_cancel(&call->rpc->host->dispatcher->starved, &call->waiter);
}

static void destroy(struct rpc_call *call)
{
    exchange_close(&call->exchange);
    dequeue(call);
    if (call->outlives && --call->rpc->outliving == 0) rpc_schedule(call->rpc);
    CHAIN_REMOVE(&call->rpc->calls, call, link);
    if (call->rejected) call_free(call->rejected);
    free(call);
}

static bool is_change(const struct operation *operation)
{
    return operation->kind == OPERATION_COMMAND ||
           (operation->kind == OPERATION_CLUSTER && operation->may == MAY_OPERATE);
}

/* The struct stays until the RPC is freed, because the service may still use its pointer. */
static void silence(struct rpc_call *call)
{
    if (call->outlives) {
        exchange_move(&call->exchange, &call->rpc->host->detached);
        return;
    }
    exchange_close(&call->exchange);
    dequeue(call);
}

void rpc_outlive(struct rpc_call *call)
{
    if (call->rpc->finished || call->outlives) return;
    call->outlives = true;
    call->rpc->outliving++;
}

void rpc_cancel(struct rpc_call *call)
{
    if (!call->rpc->finished && !call->ending) destroy(call);
}

void rpc_cancel_calls(struct rpc *rpc)
{
    CHAIN_EACH (call, &rpc->calls, link) silence(call);
}

bool rpc_awaits_command(const struct rpc *rpc)
{
    CHAIN_EACH (call, &rpc->calls, link)
        if (call->exchange.call && is_change(call->exchange.operation)) return true;
    return false;
}

void rpc_report_backup_sent(const struct rpc *rpc, uint64_t size)
{
    CHAIN_EACH (call, &rpc->calls, link)
        if (call->exchange.backup_call) backup_report_sent(&call->exchange, size);
}

void rpc_free_calls(struct rpc *rpc)
{
    CHAIN_EACH (call, &rpc->calls, link) destroy(call);
}

/* --- responses --- */

static bool may_have_taken_effect(enum outcome outcome)
{
    return outcome_facts(outcome)->status < 400 || outcome == OUTCOME_OUTCOME_UNKNOWN;
}

static void complete(struct rpc_call *call, const struct call *response)
{
    struct rpc *rpc = call->rpc;
    rpc_done *done = call->done;
    void *context = call->context;
    const struct operation *submitted = call->exchange.operation;
    rpc->service_ns += call->exchange.service_ns;
    if (outcome_facts(response->response.outcome)->status >= 400) rpc->failure = response->response.outcome;
    if (submitted && is_change(submitted) && !may_have_taken_effect(response->response.outcome))
        rpc->commands--;
    if (submitted && is_change(submitted) && !response->request.read_only &&
        outcome_facts(response->response.outcome)->status >= 500)
        metric_add(&rpc->host->counts->failed_commands, 1);
    rpc->wrote |= submitted && is_change(submitted) && !response->request.read_only;
    /* The node keeps the file of a backup only while its exchange is open, so that one ends with the RPC. */
    if (!response->response.file_size) destroy(call);
    done(rpc, response, context);
}

/* The size is not known before the service has built its response, so rpc_send checks the capacity. */
static size_t encode_response(struct exchange *exchange, const struct call *call)
{
    (void)exchange, (void)call;
    return 0;
}

static void send_response(struct exchange *exchange, struct call *call)
{
    complete(call_of(exchange), call);
}

static void send_error(struct exchange *exchange, const struct problem *problem)
{
    complete(call_of(exchange), &(struct call){.request.operation = exchange->operation,
                                               .response.outcome = problem->outcome,
                                               .response.resource = problem->resource,
                                               .response.detail = problem->detail});
}

/* --- streams --- */

static void stream_begin(struct exchange *exchange)
{
    struct rpc_call *call = call_of(exchange);
    struct call accepted = {.request.operation = exchange->operation,
                            .response.outcome = OUTCOME_OK,
                            .response.revision = exchange->stream_revision,
                            .response.compacted = exchange->stream_compacted};
    call->rpc->has_streams = true;
    call->done(call->rpc, &accepted, call->context);
}

/* The node shares a chunk among all streams, but each RPC makes a copy of its own. Without this check, one
 * large event for many slow watchers would take any amount of memory. */
static bool has_capacity_for(const struct rpc_call *call, size_t bytes)
{
    if (call->handler->sends_immediately) return rpc_has_room(call->rpc, bytes);
    return pool_admits_more(rpc_pool(call->rpc), POOL_RESULT, bytes,
                            rpc_is_congested(call->rpc) ? RPC_CONGESTED_BYTES : 0, 0);
}

/* The service may end the stream during the callback, so the chunks get a reference for its duration. */
static void deliver(struct rpc_call *call, const struct held_chunks *write)
{
    struct rpc *rpc = call->rpc;
    const struct rpc_stream_handler *handler = call->handler;
    for (size_t i = 0; i < write->count; i++) chunk_hold(write->chunks[i]);
    call->ending = write->last;
    handler->chunks(rpc, write->chunks, write->count, write->last, call->context);
    for (size_t i = 0; i < write->count; i++) chunk_release(write->chunks[i]);
}

/* The last chunks of a stream never wait. */
static void deliver_or_wait(struct pool_waiter *waiter)
{
    struct rpc_call *call = CONTAINER_OF(waiter, struct rpc_call, waiter);
    struct rpc_host *host = call->rpc->host;
    struct held_chunks write = call->held;
    size_t bytes = 0;
    for (size_t i = 0; i < write.count; i++) bytes += write.chunks[i]->size;
    if (call->queue == &host->starved) dequeue(call);
    if (write.last || has_capacity_for(call, bytes)) {
        deliver(call, &write);
        if (write.last) destroy(call);
        return;
    }
    enqueue(call, &host->starved);
    pool_wait(rpc_pool(call->rpc), &host->dispatcher->starved, waiter, bytes);
}

static void stream_write(struct exchange *exchange, struct chunk *const *chunks, size_t count, bool last)
{
    struct rpc_call *call = call_of(exchange);
    call->held = (struct held_chunks){.count = count, .last = last};
    for (size_t i = 0; i < count; i++) call->held.chunks[i] = chunks[i];
    call->waiter.retry = deliver_or_wait;
    deliver_or_wait(&call->waiter);
}

/* A gRPC client may stop reading for any length of time, and at the ceiling its chunks would keep large events
 * from all other watchers. Clients resume after Unavailable, without a gap. */
void rpc_shed_streams(struct rpc_host *host)
{
    uint64_t now_ms = dispatcher_now_ms(host->dispatcher);
    if (chunk_bytes_alive() < chunk_bytes_ceiling() || now_ms < host->shed_ms + SHED_INTERVAL_MS) return;
    host->shed_ms = now_ms;
    while (host->starved.first) rpc_finish(host->starved.first->rpc, rpc_overloaded(RESOURCE_EVENTS, NULL));
    CHAIN_EACH (rpc, &host->rpcs, link)
        if (rpc->has_streams && (rpc->congested || (rpc->awaits_room && rpc_exceeds_share(rpc))))
            rpc_finish(rpc, rpc_overloaded(RESOURCE_EVENTS, NULL));
}

void rpc_stream_written(struct rpc_call *call)
{
    if (!call->queue && !call->rpc->finished) enqueue(call, &call->rpc->host->ready_calls);
}

void rpc_run_ready_call(struct rpc_host *host)
{
    struct rpc_call *call = host->ready_calls.first;
    struct call *rejected = call->rejected;
    dequeue(call);
    if (!rejected) {
        stream_written(&call->exchange);
        return;
    }
    call->rejected = NULL;
    complete(call, rejected);
    call_free(rejected);
}

/* --- submitting --- */

static const struct protocol call_protocol = {
    .encode_response = encode_response,
    .send_response = send_response,
    .send_error = send_error,
    .stream_begin = stream_begin,
    .stream_write = stream_write,
};

static const struct caller *through_etcd(const struct caller *caller, struct arena *arena)
{
    static const struct caller anonymous = {.via_etcd = true};
    if (caller->kind == CALLER_NOBODY) return &anonymous;
    struct caller *copy = arena_alloc(arena, sizeof *copy);
    *copy = *caller;
    copy->via_etcd = true;
    return copy;
}

struct call *rpc_call_new(struct rpc *rpc, const struct operation *operation)
{
    struct call *call = call_new();
    call->request.operation = operation;
    call->request.args = record_with_defaults(operation->args, &call->arena);
    call->request.wants_key_revision =
        operation != operation_backup; /* The node reads that revision again. */
    call_identify(&rpc->admission, call, &rpc->info);
    call->request.caller = through_etcd(call->request.caller, &call->arena);
    return call;
}

const struct client_connection *rpc_connection(const struct rpc *rpc)
{
    return rpc->admission.connection;
}

uint64_t rpc_address(const struct rpc *rpc)
{
    return rpc->admission.connection->address;
}

/* Returns false, with the error in the call, if it could not be submitted. */
static bool submit(struct rpc *rpc, struct exchange *exchange, struct call *call)
{
    struct problem problem = {0};
    exchange_open_part(exchange, &rpc->admission, &call_protocol);
    if (!call_prepare(exchange, call, &rpc->info, &problem)) {
        call->response.outcome = problem.outcome;
        call->response.detail = problem.detail;
        call->response.resource = problem.resource;
        exchange_count_unsubmitted(exchange, call->request.operation, problem.outcome);
        return false;
    }
    rpc->commands += is_change(call->request.operation);
    if (rpc->account) {
        call->share = pool_share_hold(rpc->account->share);
        if (rpc->account->streams > RPC_FEW_STREAMS) call->request.covered_bytes = POOL_TINY_BYTES;
    }
    call_submit(exchange, call);
    if (rpc->library == RPC_LIBRARY_GO && call->request.operation->kind == OPERATION_RENEWAL)
        call_shorten_deadline(exchange, call->request.arrived_ms + GO_RENEWAL_TIMEOUT_MS);
    return true;
}

struct rpc_call *rpc_submit(struct rpc *rpc, struct call *call, rpc_done *done, void *context)
{
    struct rpc_call *pending = memory_new(sizeof *pending);
    pending->rpc = rpc;
    pending->done = done;
    pending->context = context;
    CHAIN_PREPEND(&rpc->calls, pending, link);
    if (rpc->finished) {
        call_free(call);
    } else if (!submit(rpc, &pending->exchange, call)) {
        pending->rejected = call;
        enqueue(pending, &rpc->host->ready_calls);
    }
    return pending;
}

void rpc_identify(struct rpc *rpc, rpc_done *done)
{
    struct call *call = rpc_call_new(rpc, operation_by_name(SLICE("auth.me")));
    call->request.stale = true;
    rpc_submit(rpc, call, done, NULL);
}

struct rpc_call *rpc_submit_stream(struct rpc *rpc, struct call *call,
                                   const struct rpc_stream_handler *handler, void *context)
{
    struct rpc_call *pending = rpc_submit(rpc, call, handler->begin, context);
    pending->handler = handler;
    return pending;
}

void rpc_submit_detached(struct rpc *rpc, struct call *call)
{
    struct dispatcher *dispatcher = rpc->host->dispatcher;
    if (dispatcher->draining) {
        call_free(call);
        return;
    }
    struct notice *notice = memory_new(sizeof *notice);
    *notice = (struct notice){.kind = NOTICE_CLEANUP, .call = call};
    mailbox_notify(dispatcher->shared->mailbox, notice);
}

/* After Unavailable, a client resumes its stream on a new connection, which may have a renewed certificate. */
static struct rpc_status certificate_expired(const struct rpc *rpc)
{
    return (struct rpc_status){rpc->method->flags & RPC_SERVER_STREAM ? RPC_UNAVAILABLE : RPC_UNAUTHENTICATED,
                               SLICE("coordd: unauthenticated: " CERTIFICATE_EXPIRED_DETAIL)};
}

/* clientv3 returns rpctypes.ErrPermissionDenied only for exactly etcd's text. The node's log still names the rule. */
struct rpc_status rpc_status_of_call(const struct rpc *rpc, const struct call *call, struct arena *arena)
{
    if (call->response.outcome == OUTCOME_FORBIDDEN && rpc->library == RPC_LIBRARY_GO)
        return ETCD_PERMISSION_DENIED;
    if (call->response.resource)
        return rpc_status_of_resource(call->response.resource, call->response.detail);
    return rpc_status_of(call->response.outcome, call->response.detail, arena);
}

static bool is_write_for_another_node(const struct rpc *rpc, const struct call *call)
{
    enum outcome outcome = call->response.outcome;
    return (outcome == OUTCOME_NODE_UNAVAILABLE || outcome == OUTCOME_STARTING) &&
           rpc->library == RPC_LIBRARY_GO && call->request.operation &&
           call->request.operation->kind != OPERATION_QUERY;
}

static bool has_gap(struct rpc *rpc)
{
    const struct node_view *view = dispatcher_view(rpc_dispatcher(rpc));
    return view->withheld[PORT_ETCD] && !view->any_access_on && !rpc->info.certificate.size;
}

void rpc_fail_call(struct rpc *rpc, const struct call *call)
{
    bool anonymous = !rpc->info.authorization.data && !rpc->info.certificate.size;
    bool unauthenticated = call->response.outcome == OUTCOME_UNAUTHENTICATED;
    if (rpc->finished) return;
    rpc->denied = unauthenticated || call->response.outcome == OUTCOME_FORBIDDEN;
    /* clientv3 repeats a request after etcd's own errors for a missing or invalid token. That is safe for a
     * method whose `close` undoes its commands. No token helps against an access gap. */
    if (unauthenticated && has_gap(rpc))
        rpc_finish(rpc,
                   (struct rpc_status){RPC_UNAUTHENTICATED, arena_printf(&rpc->arena, "coordd: %.*s",
                                                                         SLICE_ARGS(call->response.detail))});
    else if (unauthenticated && rpc->commands && !rpc->method->close)
        rpc_finish(rpc,
                   RPC_STATUS(UNAUTHENTICATED, "coordd: unauthenticated: the credential has expired or was "
                                               "revoked; the request may have been applied"));
    else if (unauthenticated && rpc->admission.connection->certificate_expired)
        rpc_finish(rpc, certificate_expired(rpc));
    else if (rpc->commands && outcome_facts(call->response.outcome)->retryable)
        rpc_finish(rpc, ETCD_TIMED_OUT);
    else if (is_write_for_another_node(rpc, call))
        rpc_finish(rpc, ETCD_TRY_ELSEWHERE);
    else if (unauthenticated && anonymous)
        rpc_finish(rpc, ETCD_USER_EMPTY);
    else
        rpc_finish(rpc, rpc_status_of_call(rpc, call, &rpc->arena));
}

bool rpc_was_denied(const struct rpc *rpc)
{
    return rpc->denied;
}

/* An RPC that awaits a command gets its result, and fails if it needs another call. */
void rpc_host_end_expired(struct rpc_host *host)
{
    CHAIN_EACH (rpc, &host->rpcs, link)
        if (!rpc->finished && rpc->admission.connection->certificate_expired && !rpc_awaits_command(rpc))
            rpc_fail_call(rpc, &(struct call){.response.outcome = OUTCOME_UNAUTHENTICATED});
}
