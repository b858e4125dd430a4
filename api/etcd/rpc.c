/* The life of an RPC, and the host that runs the deferred callbacks and timers of one thread. */
#include "api/etcd/rpc_internal.h"

#include "base/memory.h"
#include "base/resource.h"

#include <stdarg.h>
#include <stdio.h>
#include <strings.h>

enum {
    ERROR_DELAY_MS = 1000,
    LEADERLESS_MS = 3000, /* As in etcd, a stream that requires a leader survives an election. */
    VITAL_UNSENT_MAX = 4 * 1024 * 1024, /* unsent responses up to which renewals are still delivered */
    LEADER_CHECK_MS = 500,
    STARTING_CHECK_MS = 20,
    POSTPONED_PER_MS = 16, /* This bounds the work for thousands of postponed requests. */
    MESSAGE_MAX = 512,
    STEPS_PER_PASS = 64 * 1024, /* A service that keeps retrying a rejected call cannot block the thread. */
};

/* --- state --- */

void *rpc_state(struct rpc *rpc)
{
    return rpc->state;
}

struct arena *rpc_arena(struct rpc *rpc)
{
    return &rpc->arena;
}

struct dispatcher *rpc_dispatcher(struct rpc *rpc)
{
    return rpc->host->dispatcher;
}

struct etcd_header rpc_header(struct rpc *rpc, uint64_t revision)
{
    const struct node_view *view = dispatcher_view(rpc->host->dispatcher);
    if (revision > rpc->host->revision) rpc->host->revision = revision;
    return (struct etcd_header){.cluster_id = view->cluster,
                                .member_id = view->member_id,
                                .revision = (int64_t)revision,
                                .raft_term = view->term};
}

/* The node publishes its view after its responses, so the view alone could go backwards. */
uint64_t rpc_revision(struct rpc *rpc)
{
    uint64_t published = dispatcher_view(rpc->host->dispatcher)->key_revision;
    return published > rpc->host->revision ? published : rpc->host->revision;
}

enum rpc_library rpc_client_library(const struct rpc *rpc)
{
    return rpc->library;
}

/* clientv3, jetcd and npm's etcd3 resume their watches on another node. */
enum patience rpc_patience(const struct rpc *rpc)
{
    if (rpc->require_leader) return PATIENCE_NONE;
    bool resumes = rpc->library == RPC_LIBRARY_GO || rpc->library == RPC_LIBRARY_JAVA ||
                   rpc->library == RPC_LIBRARY_NODE;
    return resumes ? PATIENCE_OUTAGE : PATIENCE_DOUBT;
}

void rpc_set_token(struct rpc *rpc, struct slice token)
{
    struct slice scheme = SLICE("Bearer ");
    if (token.size >= scheme.size && strncasecmp((const char *)token.data, "bearer ", scheme.size) == 0)
        token = slice_skip(token, scheme.size);
    uint8_t *text = arena_alloc(&rpc->arena, scheme.size + token.size);
    memcpy(text, scheme.data, scheme.size);
    if (token.size) memcpy(text + scheme.size, token.data, token.size);
    rpc->info.authorization = slice_of(text, scheme.size + token.size);
}

size_t rpc_credential_size(const struct rpc *rpc)
{
    return rpc->info.authorization.size + rpc->info.certificate.size;
}

void rpc_set_timer(struct rpc *rpc, uint64_t delay_ms)
{
    if (delay_ms == UINT64_MAX || rpc->finished)
        heap_remove(&rpc->host->timers, &rpc->timer);
    else
        heap_set(&rpc->host->timers, &rpc->timer,
                 dispatcher_now_ms(rpc->host->dispatcher) + (delay_ms ? delay_ms : 1));
}

void rpc_schedule(struct rpc *rpc)
{
    if (!rpc->ready) CHAIN_APPEND(&rpc->host->ready, rpc, ready_link);
    rpc->ready = true;
}

void rpc_pause(struct rpc *rpc, bool paused)
{
    rpc->paused = paused;
    if (!paused && rpc->holds_request) rpc_schedule(rpc);
}

/* --- memory --- */

static size_t accounted_bytes(const struct rpc *rpc)
{
    return rpc->reserved > POOL_SMALL_BYTES ? rpc->reserved : 0;
}

static void count_bytes(struct rpc *rpc, size_t total)
{
    size_t before = accounted_bytes(rpc);
    pool_resize(rpc_pool(rpc), rpc->host->dispatcher->metrics, rpc->reserved, total);
    rpc->reserved = total;
    if (rpc->account) rpc->account->bytes += accounted_bytes(rpc) - before;
}

/* Small responses normally need no capacity. One connection can have thousands of them unread, though. */
static bool has_capacity(const struct rpc *rpc, size_t more)
{
    const struct pool *pool = rpc_pool(rpc);
    size_t own = accounted_bytes(rpc);
    if (!rpc->account) return pool_admits_more(pool, POOL_REQUEST, more, rpc->reserved, 0);
    return pool_admits_more(pool, POOL_REQUEST, more, own, rpc->account->bytes - own) ||
           (rpc->reserved + more <= POOL_SMALL_BYTES && rpc->account->streams <= RPC_FEW_STREAMS &&
            !pool_is_short(pool, POOL_VITAL));
}

static void fail_for_capacity(struct rpc *rpc)
{
    rpc_finish(rpc, rpc_overloaded(RESOURCE_BYTES_IN_FLIGHT,
                                   "this node has no memory left for so large a response; "
                                   "retry later, or request fewer keys"));
}

bool rpc_reserve(struct rpc *rpc, size_t bytes)
{
    if (!has_capacity(rpc, bytes)) {
        fail_for_capacity(rpc);
        return false;
    }
    count_bytes(rpc, rpc->reserved + bytes);
    return true;
}

void rpc_count_memory(struct rpc *rpc, size_t before, size_t after)
{
    count_bytes(rpc, rpc->reserved - before + after);
}

void rpc_set_cleanup(struct rpc *rpc, void (*cleanup)(void *context), void *context)
{
    rpc->cleanup = cleanup;
    rpc->cleanup_context = context;
}

/* --- responses --- */

bool rpc_is_congested(const struct rpc *rpc)
{
    return rpc->congested;
}

void rpc_send(struct rpc *rpc, const void *response)
{
    const struct rpc_method *method = rpc->method;
    bool stream = method->flags & RPC_SERVER_STREAM;
    if (rpc->finished) return;
    /* The response takes the place of the memory that was reserved for building it. */
    size_t size = stream || rpc->wrote ? 0 : etcd_protobuf_size(method->response, response);
    if (size > rpc->reserved && !has_capacity(rpc, size - rpc->reserved)) {
        fail_for_capacity(rpc);
        return;
    }
    size = rpc->transport->send(rpc->context, method->response, response);
    if (!(method->flags & RPC_PAGE)) metric_add(&rpc->host->counts->sent_bytes, size);
    if (!rpc->has_streams) exchange_count_sent(&rpc->admission, size);
    if (!stream)
        rpc_finish(rpc, RPC_SUCCESS);
    else if (!rpc->finished)
        rpc_count_queued(rpc, size);
}

static bool is_leader_stream(const struct rpc *rpc)
{
    return rpc->require_leader && (rpc->method->flags & RPC_SERVER_STREAM);
}

static void stop(struct rpc *rpc, enum rpc_code code)
{
    rpc->finished = true;
    rpc_set_holding(rpc, false);
    rpc->host->leader_streams -= is_leader_stream(rpc);
    rpc_count_end(rpc, code);
    rpc_cancel_calls(rpc);
    pool_cancel(&rpc->host->dispatcher->starved, &rpc->waiter);
    heap_remove(&rpc->host->timers, &rpc->timer);
    heap_remove(&rpc->host->throttled, &rpc->throttle);
    heap_remove(&rpc->host->idle, &rpc->idle_check);
    rpc_release_idle_slot(rpc);
    heap_remove(&rpc->host->deadlines, &rpc->deadline);
}

/* As under /v1, an address that keeps running into the quotas or the access checks gets its errors late. */
static bool should_delay(struct rpc *rpc, struct rpc_status status)
{
    struct dispatcher *dispatcher = rpc->host->dispatcher;
    if (status.code == RPC_OK) return false;
    bool unauthenticated = status.code == RPC_UNAUTHENTICATED ||
                           slice_equal(status.message, ETCD_AUTH_FAILED.message) ||
                           slice_equal(status.message, ETCD_USER_EMPTY.message);
    bool limited =
        status.code == RPC_RESOURCE_EXHAUSTED || slice_equal(status.message, ETCD_TOO_MANY_REQUESTS.message);
    if (!unauthenticated && !limited && status.code != RPC_PERMISSION_DENIED) return false;
    return client_connection_count_error(rpc->admission.connection, unauthenticated) &&
           !dispatcher->draining && rpc->reserved <= POOL_SMALL_BYTES;
}

void rpc_finish(struct rpc *rpc, struct rpc_status status)
{
    struct rpc_host *host = rpc->host;
    if (rpc->finished) return;
    if (status.message.size) status.message = arena_copy(&rpc->arena, status.message);
    stop(rpc, status.code);
    if (!should_delay(rpc, status)) {
        rpc->transport->finish(rpc->context, status);
        return;
    }
    resource_count_rejection(RESOURCE_ADDRESS_ERRORS);
    rpc->delayed = status;
    heap_set(&host->deadlines, &rpc->deadline, dispatcher_now_ms(host->dispatcher) + ERROR_DELAY_MS);
}

void rpc_fail(struct rpc *rpc, enum rpc_code code, const char *format, ...)
{
    char text[MESSAGE_MAX];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    rpc_finish(rpc, (struct rpc_status){code, slice_text(text)});
}

/* Ends the RPC without waiting for a delay. */
static void finish_now(struct rpc *rpc, struct rpc_status status)
{
    struct rpc_status delayed = rpc->delayed;
    if (delayed.code == RPC_OK) {
        rpc_finish(rpc, status);
        return;
    }
    rpc->delayed.code = RPC_OK;
    heap_remove(&rpc->host->deadlines, &rpc->deadline);
    rpc->transport->finish(rpc->context, delayed);
}

/* --- the transport's side --- */

struct rpc *rpc_open(struct rpc_host *host, const struct rpc_options *options)
{
    struct arena arena = {0};
    struct rpc *rpc = arena_alloc(&arena, sizeof *rpc);
    rpc->arena = arena;
    rpc->host = host;
    rpc->method = options->method;
    rpc->transport = options->transport;
    rpc->context = options->context;
    rpc->require_leader = options->require_leader;
    rpc->library = options->library;
    rpc->opened_ns = dispatcher_now_ns(host->dispatcher);
    rpc_count_start(rpc);
    rpc->state = arena_alloc(&rpc->arena, rpc->method->state_size);
    rpc->info.path = slice_text(rpc->method->path);
    if (options->trace.size)
        rpc->info.trace = arena_copy(
            &rpc->arena, slice_of(options->trace.data,
                                  options->trace.size < TRACE_SIZE ? options->trace.size : TRACE_SIZE));
    rpc->info.certificate = arena_copy(&rpc->arena, options->certificate);
    if (options->token.size) rpc_set_token(rpc, options->token);
    exchange_open(&rpc->admission, options->connection);
    rpc->account = options->account;
    count_bytes(rpc, RPC_BYTES);
    CHAIN_PREPEND(&host->rpcs, rpc, link);
    host->rpc_count++;
    host->leader_streams += is_leader_stream(rpc);
    /* The clock is truncated to milliseconds, so one is added to keep the deadline from passing early. */
    if (options->timeout_ms)
        heap_set(&host->deadlines, &rpc->deadline,
                 dispatcher_now_ms(host->dispatcher) + options->timeout_ms + 1);
    return rpc;
}

/* A client that renews thousands of leases at once may read no response before it has sent all requests, so
 * it is served even while its responses pile up. */
static bool is_blocked(const struct rpc *rpc)
{
    if (rpc->paused || !rpc->congested) return rpc->paused;
    return !(rpc->method->flags & RPC_VITAL) || rpc->transport->unsent(rpc->context) > VITAL_UNSENT_MAX ||
           !rpc_may_take(rpc, POOL_REQUEST, 0);
}

/* The further requests of a stream wait for the client's quota. An error would end the stream, and a client
 * with more watches than its burst allows would then start to create them again forever. */
static bool throttle(struct rpc *rpc)
{
    struct dispatcher *dispatcher = rpc->host->dispatcher;
    if (!rpc->admission.client || !(rpc->method->flags & RPC_CLIENT_STREAM)) return false;
    uint64_t now_ns = dispatcher_now_ns(dispatcher);
    uint64_t wait_ns = quota_wait_ns(dispatcher->shared->quota, rpc->admission.client, now_ns);
    if (wait_ns) heap_set(&rpc->host->throttled, &rpc->throttle, (now_ns + wait_ns) / 1000000 + 1);
    return wait_ns > 0;
}

/* A node with a fault of its own rejects the request by itself, with an error after which clients move on. A new
 * member may follow a leader whose name it does not know yet. */
static bool lacks_leader(const struct node_view *view)
{
    return !view->leader[0] && !view->leader_id && !view->unavailable;
}

/* A node that has just started cannot know yet whether the cluster has a leader, and clientv3 ends a watch
 * permanently after "no leader". */
static bool awaits_leader(struct rpc *rpc)
{
    if (!rpc->require_leader || rpc->received) return false;
    const struct node_view *view = dispatcher_view(rpc->host->dispatcher);
    uint64_t now_ms = dispatcher_now_ms(rpc->host->dispatcher);
    if (view->phase != NODE_STARTING || !lacks_leader(view) ||
        now_ms >= rpc->opened_ns / 1000000 + LEADERLESS_MS)
        return false;
    heap_set(&rpc->host->throttled, &rpc->throttle, now_ms + STARTING_CHECK_MS);
    return true;
}

bool rpc_wants_request(struct rpc *rpc)
{
    rpc_set_holding(rpc, !rpc->finished && (is_blocked(rpc) || throttle(rpc) || awaits_leader(rpc)));
    return !rpc->holds_request;
}

void rpc_postpone_request(struct rpc *rpc)
{
    struct rpc_host *host = rpc->host;
    if (rpc->finished) return;
    rpc_set_holding(rpc, true);
    heap_set(&host->throttled, &rpc->throttle,
             dispatcher_now_ms(host->dispatcher) + 1 + host->throttled.count / POSTPONED_PER_MS);
}

static bool admit(struct rpc *rpc, size_t size)
{
    struct rpc_host *host = rpc->host;
    struct dispatcher *dispatcher = host->dispatcher;
    struct problem problem = {0};
    bool first = !rpc->received;
    if (rpc->finished || (!first && !(rpc->method->flags & RPC_CLIENT_STREAM))) return false;
    rpc->received = true;
    rpc_release_idle_slot(rpc);
    rpc->info.body_size = size;
    rpc->info.decoded_is_counted = true;
    rpc->info.paced = rpc->account != NULL;
    exchange_count_received(&rpc->admission, size);
    metric_add(&host->counts->received_bytes, size);
    if (size > RPC_REQUEST_MAX) {
        problem.outcome = OUTCOME_BODY_TOO_LARGE;
    } else if (dispatcher->draining) {
        problem.outcome = OUTCOME_SHUTTING_DOWN;
    } else if (first && rpc->require_leader && lacks_leader(dispatcher_view(dispatcher))) {
        problem.outcome = OUTCOME_NO_LEADER;
    } else if (!(rpc->method->flags & RPC_VITAL) && quota_is_on(dispatcher->shared->quota)) {
        const struct caller *caller =
            caller_of(rpc->info.authorization, rpc->info.certificate, dispatcher->shared->admin,
                      &dispatcher->digests, &host->scratch);
        if (exchange_admit(&rpc->admission, caller, size, &problem) == QUOTA_CONNECTIONS)
            rpc->transport->close_connection(rpc->context);
    }
    if (!problem.outcome) return true;
    rpc->failure = problem.outcome;
    exchange_count_unsubmitted(&rpc->admission, NULL, problem.outcome);
    /* After any code but Unavailable, clientv3 would close all watches of the stream instead of resuming them. */
    if (problem.outcome == OUTCOME_TOO_MANY_REQUESTS && (rpc->method->flags & RPC_CLIENT_STREAM))
        rpc_finish(rpc, (struct rpc_status){RPC_UNAVAILABLE, ETCD_TOO_MANY_REQUESTS.message});
    else
        rpc_fail_call(rpc,
                      &(struct call){.response.outcome = problem.outcome, .response.detail = problem.detail});
    return false;
}

/* The transport has checked the capacity only for a large message, and only for its encoded size. */
bool rpc_keep_decoded(struct rpc *rpc, struct arena mark, size_t size)
{
    enum { USUAL_GROWTH = 4 };
    size_t total = arena_size(&rpc->arena);
    bool fits = total <= POOL_SMALL_BYTES + rpc_credential_size(rpc) * USUAL_GROWTH ||
                (size > POOL_SMALL_BYTES && total <= size * USUAL_GROWTH) ||
                !pool_is_short(rpc_pool(rpc), POOL_VITAL);
    if (!fits) {
        arena_rewind(&rpc->arena, mark);
        total = arena_size(&rpc->arena);
    }
    count_bytes(rpc, total);
    if (!fits) rpc_finish(rpc, rpc_overloaded(RESOURCE_BYTES_IN_FLIGHT, NULL));
    return fits;
}

void rpc_receive(struct rpc *rpc, const void *request, size_t size)
{
    if (admit(rpc, size)) {
        if (!(rpc->method->flags & RPC_CLIENT_STREAM)) count_bytes(rpc, arena_size(&rpc->arena));
        rpc->method->receive(rpc, request);
    }
    arena_reset(&rpc->host->scratch);
}

static void decode(struct rpc *rpc, struct slice bytes)
{
    bool stream = rpc->method->flags & RPC_CLIENT_STREAM;
    struct arena *arena = stream ? &rpc->host->scratch : &rpc->arena, mark = *arena;
    struct etcd_decode_error error = {0};
    const void *request =
        etcd_decode_protobuf(rpc->method->request, stream ? bytes : arena_copy(arena, bytes), arena, &error);
    if (!stream && !rpc_keep_decoded(rpc, mark, bytes.size)) return;
    if (!request && error.too_complex) {
        rpc_finish(rpc, ETCD_TOO_MANY_OPS);
    } else if (!request) {
        rpc_fail(rpc, RPC_INTERNAL, "coordd: cannot decode the request: %.*s", SLICE_ARGS(error.text));
    } else {
        rpc->method->receive(rpc, request);
    }
}

void rpc_receive_encoded(struct rpc *rpc, struct slice bytes)
{
    if (admit(rpc, bytes.size)) decode(rpc, bytes);
    arena_reset(&rpc->host->scratch);
}

void rpc_half_close(struct rpc *rpc)
{
    if (rpc->finished) return;
    if (rpc->method->flags & RPC_CLIENT_STREAM) {
        if (rpc->method->half_close) rpc->method->half_close(rpc);
    } else if (!rpc->received) {
        rpc_finish(rpc, RPC_STATUS(INTERNAL, "coordd: the request has no message"));
    }
}

static bool has_drained(const struct rpc *rpc)
{
    return rpc->congested && !rpc->finished && !rpc_has_backlog(rpc);
}

void rpc_written(struct rpc *rpc)
{
    if (rpc->borrowed && !rpc->transport->unsent(rpc->context)) rpc_repay(rpc);
    if (has_drained(rpc)) rpc_schedule(rpc);
}

void rpc_close(struct rpc *rpc)
{
    if (!rpc->finished) stop(rpc, RPC_CANCELLED);
    heap_remove(&rpc->host->deadlines, &rpc->deadline);
    rpc->delayed.code = RPC_OK;
    rpc->transport = NULL;
    rpc_repay(rpc);
    if (rpc->account) rpc->account->bytes -= accounted_bytes(rpc);
    rpc->account = NULL;
    exchange_open(&rpc->admission, &rpc->host->detached);
    rpc_schedule(rpc);
}

/* --- the host --- */

static struct slice no_address(const struct client_connection *connection, struct arena *arena)
{
    (void)connection, (void)arena;
    return (struct slice){0};
}

struct rpc_host *rpc_host_new(struct dispatcher *dispatcher, struct rpc_counts *counts)
{
    static const struct protocol detached = {.address = no_address};
    struct rpc_host *host = memory_new(sizeof *host);
    host->dispatcher = dispatcher;
    host->counts = counts;
    client_connection_open(&host->detached, dispatcher, &detached, 0);
    host->detached.entrance = (struct entrance){PORT_ETCD, .is_anonymous = true};
    return host;
}

void rpc_host_free(struct rpc_host *host)
{
    while (host->ready.first) rpc_host_run(host);
    client_connection_close(&host->detached);
    heap_free(&host->deadlines);
    heap_free(&host->timers);
    heap_free(&host->throttled);
    heap_free(&host->idle);
    arena_free(&host->scratch);
    free(host);
}

static void free_rpc(struct rpc *rpc)
{
    rpc->ready = true; /* This keeps the callback from scheduling it again. */
    if (rpc->method->close) rpc->method->close(rpc);
    if (rpc->cleanup) rpc->cleanup(rpc->cleanup_context);
    rpc_free_calls(rpc);
    count_bytes(rpc, 0);
    CHAIN_REMOVE(&rpc->host->rpcs, rpc, link);
    rpc->host->rpc_count--;
    struct arena arena = rpc->arena; /* It contains the RPC. */
    arena_free(&arena);
}

static void run_ready(struct rpc_host *host)
{
    struct rpc *rpc = host->ready.first;
    CHAIN_REMOVE(&host->ready, rpc, ready_link);
    rpc->ready = false;
    if (!rpc->transport) {
        if (!rpc->outliving) free_rpc(rpc);
        return;
    }
    if (has_drained(rpc)) {
        rpc->congested = false;
        if (rpc->method->drained) rpc->method->drained(rpc);
    }
    if (rpc->holds_request && !rpc->finished && rpc_wants_request(rpc)) rpc->transport->resume(rpc->context);
}

static void check_leader(struct rpc_host *host, uint64_t now_ms)
{
    if (now_ms < host->leader_check_ms) return;
    host->leader_check_ms = now_ms + LEADER_CHECK_MS;
    if (!host->leader_streams || !lacks_leader(dispatcher_view(host->dispatcher))) {
        host->leaderless_ms = 0;
    } else if (!host->leaderless_ms) {
        host->leaderless_ms = now_ms;
    } else if (now_ms >= host->leaderless_ms + LEADERLESS_MS) {
        CHAIN_EACH (rpc, &host->rpcs, link)
            if (is_leader_stream(rpc))
                rpc_fail_call(rpc, &(struct call){.response.outcome = OUTCOME_NO_LEADER});
    }
}

/* clientv3 repeats even a write after DeadlineExceeded if its own timer has not fired yet. */
static void time_out(struct rpc *rpc)
{
    finish_now(rpc, rpc_awaits_command(rpc) ? ETCD_TIMED_OUT
                                            : RPC_STATUS(DEADLINE_EXCEEDED, "context deadline exceeded"));
}

void rpc_host_run(struct rpc_host *host)
{
    uint64_t now_ms = dispatcher_now_ms(host->dispatcher);
    check_leader(host, now_ms);
    for (struct timer *first; (first = heap_first(&host->deadlines)) && first->at_ms <= now_ms;)
        time_out(CONTAINER_OF(first, struct rpc, deadline));
    for (struct timer *first; (first = heap_first(&host->timers)) && first->at_ms <= now_ms;) {
        struct rpc *rpc = CONTAINER_OF(first, struct rpc, timer);
        heap_remove(&host->timers, first);
        rpc->method->timer(rpc);
    }
    for (struct timer *first; (first = heap_first(&host->throttled)) && first->at_ms <= now_ms;) {
        heap_remove(&host->throttled, first);
        rpc_schedule(CONTAINER_OF(first, struct rpc, throttle));
    }
    rpc_check_idle(host, now_ms);
    rpc_shed_streams(host);
    for (size_t left = STEPS_PER_PASS; left; left--) {
        if (host->ready_calls.first)
            rpc_run_ready_call(host);
        else if (host->ready.first)
            run_ready(host);
        else
            break;
    }
    rpc_check_barrier(host);
}

uint64_t rpc_host_deadline_ms(const struct rpc_host *host)
{
    const struct heap *heaps[] = {&host->deadlines, &host->timers, &host->throttled, &host->idle};
    uint64_t at_ms = UINT64_MAX;
    if (host->ready.first || host->ready_calls.first) return 0;
    if (host->leader_streams && host->leader_check_ms < at_ms) at_ms = host->leader_check_ms;
    for (size_t i = 0; i < sizeof heaps / sizeof(struct heap *); i++) at_ms = earliest_ms(heaps[i], at_ms);
    return at_ms;
}

bool rpc_host_is_full(const struct rpc_host *host)
{
    return host->rpc_count >= host->dispatcher->calls_max;
}

void rpc_host_drain(struct rpc_host *host)
{
    CHAIN_EACH (rpc, &host->rpcs, link) finish_now(rpc, rpc->commands ? ETCD_TIMED_OUT : ETCD_STOPPED);
}
