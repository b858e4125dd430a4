/* etcd's JSON gateway: carries one RPC (api/etcd/rpc.h) in each HTTP/1.1 request on the etcd port.
 *
 * A write can make h2o dispose of the request and start the next one. The RPC's callbacks therefore only queue
 * their output, and gateway_proceed writes it. */
#include "api/etcd/gateway_transport.h"

#include "api/etcd/gateway.h"
#include "api/etcd/rpc.h"

/* It is stored in the pool of its request. */
struct gateway_request {
    struct request *request;
    const struct rpc_method *method;
    struct rpc *rpc;
    CHAIN_LINK(gateway_request) link;
    struct gateway_chain *list; /* the chain that it is in, or NULL */

    struct slice body; /* the messages that have not been delivered */
    bool half_closed, malformed;

    struct buffer queued;           /* responses that follow those in `writing` */
    struct buffer writing;          /* h2o points into this buffer, so it must not grow. */
    size_t written, unacknowledged; /* the bytes of `writing` that were sent, and those that h2o is sending */
    bool started, ended;            /* The head, or the end of the body, has been passed to h2o. */
    bool finished;
    bool in_parts;    /* The single response is written while it is being produced. */
    bool aborted;     /* That response has failed after its start. */
    int error_status; /* the HTTP status if the RPC failed before its first response; otherwise 0 */
};

__thread struct rpc_host *etcd_rpcs;
/* The requests that have work for the next gateway_proceed, and for the one that is running. */
static __thread CHAIN(gateway_chain, gateway_request) scheduled, due;

static bool is_stream(const struct gateway_request *gateway)
{
    return gateway->method->flags & RPC_SERVER_STREAM;
}

static bool is_chunked(const struct gateway_request *gateway)
{
    return is_stream(gateway) || gateway->in_parts;
}

static void schedule(struct gateway_request *gateway)
{
    if (gateway->list) return;
    gateway->list = &scheduled;
    CHAIN_PREPEND(&scheduled, gateway, link);
}

static void unschedule(struct gateway_request *gateway)
{
    if (gateway->list) CHAIN_REMOVE(gateway->list, gateway, link);
    gateway->list = NULL;
}

/* --- requests --- */

static void deliver(struct gateway_request *gateway, struct slice json, struct arena *arena)
{
    gateway->malformed = !gateway_deliver(gateway->rpc, gateway->method->request, json, arena);
}

/* Like etcd, this treats an empty body as an empty message, and ignores what follows the first message. */
static void deliver_only_message(struct gateway_request *gateway)
{
    struct slice json = gateway_take_message(&gateway->body);
    deliver(gateway, json.size ? json : SLICE("{}"), rpc_arena(gateway->rpc));
    gateway->half_closed = true;
    rpc_half_close(gateway->rpc);
}

/* An expiry barrier must not pass a renewal that has arrived. The Lease service pauses a stream that has too
 * many in flight, which bounds the work. */
static void deliver_sequence(struct gateway_request *gateway)
{
    bool all = (gateway->method->flags & RPC_VITAL) && dispatcher_has_barrier(rpc_dispatcher(gateway->rpc));
    struct arena arena = {0};
    for (size_t count = 0; !gateway->half_closed && !gateway->finished && rpc_wants_request(gateway->rpc);
         count++) {
        if (count == GATEWAY_MESSAGES_PER_PASS && !all) {
            schedule(gateway);
            break;
        }
        struct slice json = gateway_take_message(&gateway->body);
        gateway->half_closed = !json.size;
        if (json.size)
            deliver(gateway, json, &arena);
        else
            rpc_half_close(gateway->rpc);
        arena_reset(&arena);
    }
    arena_free(&arena);
}

static void deliver_requests(struct gateway_request *gateway)
{
    if (gateway->method->flags & RPC_CLIENT_STREAM)
        deliver_sequence(gateway);
    else if (!gateway->half_closed && rpc_wants_request(gateway->rpc))
        deliver_only_message(gateway);
}

/* --- the transport's callbacks --- */

static size_t count_unsent(const void *context)
{
    const struct gateway_request *gateway = context;
    return gateway->queued.size + gateway->writing.size - gateway->written;
}

/* Returns the bytes that were queued since the buffer had the size `before`. */
static size_t count_queued(struct gateway_request *gateway, size_t before)
{
    flight_set_unsent(gateway->request->connection, count_unsent(gateway));
    schedule(gateway);
    return gateway->queued.size - before;
}

static size_t on_send(void *context, const struct etcd_type *type, const void *message)
{
    struct gateway_request *gateway = context;
    size_t before = gateway->queued.size;
    gateway_write_response(type, message, is_stream(gateway), &gateway->queued);
    return count_queued(gateway, before);
}

static size_t on_send_part(void *context, const struct etcd_type *fields, const void *message,
                           struct etcd_part part, uint64_t owed)
{
    struct gateway_request *gateway = context;
    size_t before = gateway->queued.size;
    (void)owed;
    gateway->in_parts = true;
    etcd_encode_json_part(fields, message, part, &gateway->queued);
    return count_queued(gateway, before);
}

static void on_finish(void *context, struct rpc_status status)
{
    struct gateway_request *gateway = context;
    gateway->finished = true;
    schedule(gateway);
    if (status.code == RPC_OK) return;
    if (!is_stream(gateway)) gateway->queued.size = 0;
    gateway->aborted = gateway->in_parts && gateway->started;
    if (gateway->aborted) return;
    bool first = !gateway->started && !gateway->queued.size;
    int http_status = gateway_write_error(status, is_stream(gateway), &gateway->queued);
    if (first) gateway->error_status = http_status;
}

static void on_resume(void *context)
{
    deliver_requests(context);
}

static void close_connection(void *context)
{
    ((struct gateway_request *)context)->request->req->http1_is_persistent = 0;
}

static const struct rpc_transport transport = {.send = on_send,
                                               .send_part = on_send_part,
                                               .response_max = UINT64_MAX,
                                               .finish = on_finish,
                                               .unsent = count_unsent,
                                               .resume = on_resume,
                                               .close_connection = close_connection};

/* --- responses --- */

/* The RPC has already throttled its own errors, but a malformed message has not passed any quota. */
static void write_error(struct gateway_request *gateway)
{
    struct request *request = gateway->request;
    struct reply reply = {.status = gateway->error_status, .type = "application/json"};
    reply.retry_s = reply.status == 429 || reply.status == 503;
    (gateway->malformed ? send_refusal : send_reply)(request->connection->loop, request->req, &reply,
                                                     buffer_slice(&gateway->queued));
}

static void write_output(struct gateway_request *gateway);

static void on_written(h2o_generator_t *generator, h2o_req_t *req)
{
    struct gateway_request *gateway = CONTAINER_OF(generator, struct request, generator)->guest;
    (void)req;
    gateway->written += gateway->unacknowledged;
    gateway->unacknowledged = 0;
    flight_set_unsent(gateway->request->connection, count_unsent(gateway));
    rpc_written(gateway->rpc);
    write_output(gateway);
}

static void write_head(struct gateway_request *gateway)
{
    struct request *request = gateway->request;
    struct reply reply = {.status = 200, .type = "application/json", .live = is_stream(gateway)};
    gateway->started = true;
    request->generator = (h2o_generator_t){on_written, NULL};
    if (is_chunked(gateway)) request_begin_stream(request, request->guest_waits);
    send_head(request->connection->loop, request->req, &reply,
              is_chunked(gateway) ? SIZE_MAX : gateway->writing.size, &request->generator);
    send_acknowledge_quickly(request->connection);
}

/* Prepares the last write. An aborted body gets no final chunk, so the client sees that it is incomplete. */
static h2o_send_state_t end_body(const struct gateway_request *gateway)
{
    struct request *request = gateway->request;
    request_release(request);
    if (gateway->aborted || request->connection->loop->draining) request->req->http1_is_persistent = 0;
    return gateway->aborted ? H2O_SEND_STATE_ERROR : H2O_SEND_STATE_FINAL;
}

/* Each response of a stream is a separate write and so a separate HTTP chunk, because clients such as etcd3gw
 * parse each chunk as one JSON value. The request may have been freed when this function returns. */
static void write_output(struct gateway_request *gateway)
{
    struct request *request = gateway->request;
    if (gateway->ended || gateway->unacknowledged || (!gateway->finished && !is_chunked(gateway))) return;
    if (gateway->error_status) {
        gateway->ended = true;
        request_release(request);
        write_error(gateway);
        return;
    }
    if (gateway->written == gateway->writing.size) {
        buffer_free(&gateway->writing);
        gateway->writing = gateway->queued;
        gateway->queued = (struct buffer){0};
        gateway->written = 0;
    }
    h2o_iovec_t part = {0};
    if (gateway->writing.size) {
        struct slice rest = slice_skip(buffer_slice(&gateway->writing), gateway->written);
        const uint8_t *newline = is_stream(gateway) ? memchr(rest.data, '\n', rest.size) : NULL;
        part = h2o_iovec_init(rest.data, newline ? (size_t)(newline + 1 - rest.data) : rest.size);
    }
    if (!part.len && !gateway->finished) return;
    gateway->unacknowledged = part.len;
    gateway->ended = gateway->finished && count_unsent(gateway) == part.len;
    if (!gateway->started) write_head(gateway);
    h2o_send_state_t state = gateway->ended ? end_body(gateway) : H2O_SEND_STATE_IN_PROGRESS;
    flight_send(request->connection, request->req, &part, part.len ? 1 : 0, state);
}

bool gateway_proceed(void)
{
    if (!scheduled.first) return false;
    /* Requests that are scheduled from here on wait for the next pass. */
    CHAIN_SPLICE(&due, &scheduled, link);
    CHAIN_EACH (gateway, &due, link) gateway->list = &due;
    for (struct gateway_request *gateway; (gateway = due.first);) {
        unschedule(gateway);
        deliver_requests(gateway);
        write_output(gateway);
    }
    return true;
}

/* --- the life of a request --- */

void gateway_abandon(struct request *request)
{
    const struct gateway_request *gateway = request->guest;
    rpc_finish(gateway->rpc, RPC_STATUS(CANCELLED, "the client has closed its connection"));
}

static void on_dispose(void *arg)
{
    struct gateway_request *gateway = arg;
    request_release(gateway->request);
    rpc_close(gateway->rpc);
    unschedule(gateway);
    buffer_free(&gateway->queued);
    buffer_free(&gateway->writing);
    gateway->request->guest = NULL;
}

static bool requires_leader(const h2o_req_t *req)
{
    ssize_t at = h2o_find_header_by_str(&req->headers, H2O_STRLIT("grpc-metadata-hasleader"), -1);
    return at >= 0 && slice_is(slice_of_iovec(req->headers.entries[at].value), "true");
}

static void open_rpc(struct request *request, const struct request_head *head,
                     const struct rpc_method *method, bool waits)
{
    struct connection *connection = request->connection;
    struct gateway_request *gateway = h2o_mem_alloc_shared(&request->req->pool, sizeof *gateway, on_dispose);
    struct request_info info = request_info_of(request, head, slice_text(method->path));
    *gateway = (struct gateway_request){
        .request = request, .method = method, .body = slice_of_iovec(request->req->entity)};
    request->guest = gateway;
    request->guest_waits = waits;
    gateway->rpc = rpc_open(etcd_rpcs, &(struct rpc_options){.method = method,
                                                             .transport = &transport,
                                                             .context = gateway,
                                                             .connection = &connection->client,
                                                             .token = info.authorization,
                                                             .trace = info.trace,
                                                             .require_leader = requires_leader(request->req),
                                                             .certificate = info.certificate});
    request_watch(request);
    deliver_requests(gateway);
}

static void refuse_unimplemented(struct request *request, struct rpc_status status)
{
    struct loop *loop = request->connection->loop;
    loop->scratch.size = 0;
    struct reply reply = {.status = gateway_write_error(status, false, &loop->scratch),
                          .type = "application/json"};
    metrics_request(loop->metrics, NULL, OUTCOME_ROUTE_NOT_FOUND, 0);
    send_refusal(loop, request->req, &reply, buffer_slice(&loop->scratch));
}

void gateway_serve(struct request *request, const struct request_head *head, struct slice path)
{
    struct loop *loop = request->connection->loop;
    const struct gateway_route *route = gateway_route_find(path);
    struct problem problem = gateway_route_problem(route, head->method);
    struct rpc_status status = {0};
    const struct rpc_method *method = route ? rpc_method_find(slice_text(route->grpc_path), &status) : NULL;
    if (!(method && method->flags & RPC_VITAL) && !connection_has_room(request->connection))
        refuse_over_limit(loop, request->req, request->connection->over_limit);
    else if (problem.outcome)
        refuse(loop, request->req, NULL, &problem);
    else if (head->conditions.repeated)
        refuse(loop, request->req, NULL,
               &(struct problem){.outcome = OUTCOME_BAD_REQUEST,
                                 .detail =
                                     SLICE("Authorization or a conditional header occurs more than once")});
    else if (!method)
        refuse_unimplemented(request, status);
    else
        open_rpc(request, head, method, route->waits);
}

struct reply gateway_reply_to_problem(const struct problem *problem, struct buffer *body)
{
    int status = gateway_write_problem(problem, body);
    uint64_t retry_s = problem->retry_s ? problem->retry_s : status == 429 || status == 503;
    return (struct reply){
        .status = status, .type = "application/json", .allow = problem->allow, .retry_s = retry_s};
}
