/* The JSON gateway and its pages over HTTP/2. grpc_stream.c provides the buffers, limits and flow control.
 *
 * A page is served by an RPC too, so that it gets the same quotas and access checks. */
#include "api/etcd/grpc_internal.h"

#include "api/etcd/gateway.h"
#include "api/etcd/gateway_transport.h"
#include "api/etcd/schema.h"
#include "base/memory.h"

#include <stdio.h>

enum { STATUS_UNSUPPORTED_MEDIA_TYPE = 415 };

/* --- pages --- */

struct page_exchange {
    const struct page *page;
    struct page_request request;
    struct reply reply;
    struct slice body;
};

/* The type tells the RPC the size of the response. */
static const struct etcd_field body_field = {"body", 1, offsetof(struct page_exchange, body),
                                             .kind = ETCD_KIND_BYTES};
static const struct etcd_type page_type = {"Page", sizeof(struct page_exchange), &body_field, 1};

static void send_page(struct rpc *rpc)
{
    struct page_exchange *exchange = rpc_state(rpc);
    struct dispatcher *dispatcher = rpc_dispatcher(rpc);
    struct buffer body = {0};
    exchange->request.view = dispatcher_view(dispatcher);
    exchange->request.now_ms = dispatcher_now_ms(dispatcher);
    exchange->reply = exchange->page->write(&exchange->request, &body);
    exchange->body = buffer_slice(&body);
    metrics_request(dispatcher->metrics, METRICS_PAGES, exchange->request.outcome, 0);
    rpc_send(rpc, exchange);
    buffer_free(&body);
}

/* A burst of requests for the metrics must not delay renewals. */
static void send_metrics(struct rpc *rpc)
{
    if (stream_pace_take(rpc_dispatcher(rpc), RPC_CONGESTED_BYTES))
        send_page(rpc);
    else
        rpc_set_timer(rpc, 1);
}

static void metrics_checked(struct rpc *rpc, const struct call *call, void *context)
{
    (void)context;
    if (call_allows_page(call))
        send_metrics(rpc);
    else if (call->response.outcome == OUTCOME_UNAUTHENTICATED)
        rpc_finish(rpc, (struct rpc_status){RPC_UNAUTHENTICATED, call->response.detail});
    else
        rpc_fail_call(rpc, call);
}

static void receive_page(struct rpc *rpc, const void *message)
{
    const struct page_exchange *exchange = message;
    if (!exchange->page->metrics) {
        send_page(rpc);
    } else if (!client_connection_needs_check(rpc_connection(rpc), DATA_OTHER)) {
        send_metrics(rpc);
    } else {
        struct call *call = rpc_call_new(rpc, &operation_metrics_read);
        call->request.page = exchange->page;
        call->request.stale = true;
        rpc_submit(rpc, call, metrics_checked, NULL);
    }
}

/* The path appears only in the audit log, which concerns only the metrics. */
#define PAGE_METHOD(flags_)                                                                                  \
    {                                                                                                        \
        "/metrics", NULL, &page_type, flags_, sizeof(struct page_exchange), receive_page,                    \
            .timer = send_metrics                                                                            \
    }
static const struct rpc_method ordinary_page = PAGE_METHOD(RPC_PAGE),
                               vital_page = PAGE_METHOD(RPC_PAGE | RPC_VITAL);

void gateway_stream_request_page(struct grpc_stream *stream)
{
    struct page_exchange *exchange = rpc_state(stream->rpc);
    struct slice query = arena_copy(rpc_arena(stream->rpc), buffer_slice(&stream->grpc->head.target));
    struct slice path = slice_take_until(&query, '?');
    exchange->page = stream->gateway->page;
    exchange->request = (struct page_request){stream->grpc->options.pages, .path = path, .query = query,
                                              .outcome = OUTCOME_OK};
    stream->has_request = true;
    stream->request_ms = 0;
    rpc_receive(stream->rpc, exchange, 0);
}

/* --- requests --- */

static struct problem check_head(const struct grpc *grpc, const struct page *page,
                                 const struct gateway_route *route)
{
    struct request_head head = {.tls = grpc->options.tls,
                                .method = buffer_slice(&grpc->head.verb),
                                .host = buffer_slice(&grpc->head.authority),
                                .origin = buffer_slice(&grpc->head.origin),
                                .site = buffer_slice(&grpc->head.site),
                                .header_bytes = grpc->head.size,
                                .version = HEAD_VERSION_1_1};
    struct problem problem = {0};
    if (!origin_check_admits(grpc->options.origin_check, &head, page && page->open, &problem)) return problem;
    if (!page) return gateway_route_problem(route, head.method);
    if (slice_is(head.method, "GET") || slice_is(head.method, "HEAD")) return problem;
    return (struct problem){.outcome = OUTCOME_METHOD_NOT_ALLOWED, .allow = "GET, HEAD"};
}

bool gateway_stream_route(struct grpc_stream *stream)
{
    struct grpc_head *head = &stream->grpc->head;
    struct slice target = head->target.size ? buffer_slice(&head->target) : SLICE("/"),
                 path = slice_take_until(&target, '?');
    const struct gateway_route *route = gateway_route_find(path);
    struct gateway_stream *gateway = stream->gateway = memory_new(sizeof *gateway);
    *gateway = (struct gateway_stream){.page = gateway_find_page(path),
                                       .status = 200,
                                       .type = "application/json",
                                       .head_only = slice_is(buffer_slice(&head->verb), "HEAD")};
    if (head->method) {
        gateway_write_error(
            RPC_STATUS(INVALID_ARGUMENT,
                       "coordd: a gRPC request must have the content type application/grpc, and no Origin"),
            false, &stream->output);
        gateway->status = STATUS_UNSUPPORTED_MEDIA_TYPE;
        return false;
    }
    struct problem problem = check_head(stream->grpc, gateway->page, route);
    if (problem.outcome) {
        metrics_request(stream->grpc->dispatcher->metrics, NULL, problem.outcome, 0);
        gateway->status = gateway_write_problem(&problem, &stream->output);
        gateway->allow = problem.allow;
        return false;
    }
    head->error = RPC_SUCCESS;
    if (gateway->page)
        head->method = gateway->page->vital ? &vital_page : &ordinary_page;
    else
        head->method = rpc_method_find(slice_text(route->grpc_path), &head->error);
    gateway->method = head->method;
    return true;
}

/* A single request lives as long as its RPC, and may point into its text. An empty body is an empty message. */
static void deliver(struct grpc_stream *stream, struct slice json)
{
    struct arena scratch = {0}, *arena = stream->many_requests ? &scratch : rpc_arena(stream->rpc);
    if (!stream->many_requests) json = json.size ? arena_copy(arena, json) : SLICE("{}");
    stream->has_request = true;
    if (json.size)
        stream->rejected = !gateway_deliver(stream->rpc, stream->gateway->method->request, json, arena);
    arena_free(&scratch);
}

struct slice gateway_stream_deliver(struct grpc_stream *stream, struct slice body)
{
    for (size_t count = 0; grpc_stream_takes_requests(stream) && (body.size || !stream->has_request);
         count++) {
        if (count == GATEWAY_MESSAGES_PER_PASS) rpc_postpone_request(stream->rpc);
        stream->held = count == GATEWAY_MESSAGES_PER_PASS || !rpc_wants_request(stream->rpc);
        if (stream->held) break;
        deliver(stream, body.size ? gateway_take_message(&body) : body);
    }
    return body;
}

/* --- responses --- */

static bool is_stream(const struct gateway_stream *gateway)
{
    return gateway->method && (gateway->method->flags & RPC_SERVER_STREAM);
}

void gateway_stream_write(struct grpc_stream *stream, const void *response)
{
    struct gateway_stream *gateway = stream->gateway;
    if (!gateway->page) {
        gateway_write_response(gateway->method->response, response, is_stream(gateway), &stream->output);
        return;
    }
    const struct page_exchange *exchange = response;
    gateway->status = exchange->reply.status;
    gateway->type = exchange->reply.type;
    buffer_add_slice(&stream->output, exchange->body);
}

void gateway_stream_write_error(struct grpc_stream *stream, struct rpc_status status)
{
    stream->gateway->status = gateway_write_error(status, is_stream(stream->gateway), &stream->output);
}

static nghttp2_nv header(const char *name, const char *value)
{
    return (nghttp2_nv){(uint8_t *)name, (uint8_t *)value, strlen(name), strlen(value), NGHTTP2_NV_FLAG_NONE};
}

void gateway_stream_respond(const struct grpc_stream *stream, const nghttp2_data_provider *body)
{
    const struct gateway_stream *gateway = stream->gateway;
    char status[16], length[24];
    snprintf(status, sizeof status, "%d", gateway->status);
    nghttp2_nv headers[8] = {header(":status", status), header("content-type", gateway->type),
                             header("cache-control", "no-store"),
                             header("x-content-type-options", "nosniff")};
    size_t count = 4;
    if (stream
            ->finished) { /* Without the length, curl can miss the end of an error that interrupts its upload. */
        snprintf(length, sizeof length, "%zu", stream->output.size);
        headers[count++] = header("content-length", length);
    }
    if (gateway->allow) headers[count++] = header("allow", gateway->allow);
    if (gateway->status == 429 || gateway->status == 503) headers[count++] = header("retry-after", "1");
    if (is_stream(gateway)) headers[count++] = header("x-accel-buffering", "no");
    nghttp2_submit_response(stream->grpc->session, stream->id, headers, count,
                            gateway->head_only ? NULL : body);
}
