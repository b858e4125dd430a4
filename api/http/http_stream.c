/* Writes streams as HTTP responses without a length, and reports errors to clients that can only read events.
 * Queueing and flow control are in api/call/stream_queue.c. */
#include "api/http/http.h"

/* A client that gets no keepalive for this long has passed its deadline. Each further one would only delay the
 * next holder, because the node must assume that it arrived. */
enum { HOLDER_SILENCE_MS = 6500 };

static struct reply stream_reply(enum stream_form form)
{
    return (struct reply){.status = 200, .type = stream_encoders[form].content_type, .live = true};
}

static enum stream_form form_of(const struct request *request)
{
    return request->form == REPLY_NDJSON ? STREAM_NDJSON : STREAM_SSE;
}

/* --- writing --- */

static void on_proceed(h2o_generator_t *generator, h2o_req_t *req)
{
    (void)req;
    stream_written(&CONTAINER_OF(generator, struct request, generator)->exchange);
}

static void start_response(struct request *request)
{
    struct reply reply = stream_reply(form_of(request));
    reply.warning = request->warning;
    if (request->exchange.operation->flags & OPERATION_WAITS)
        flight_set_reader_timeout(request->req, HOLDER_SILENCE_MS);
    request->generator = (h2o_generator_t){on_proceed, NULL};
    send_head(request->connection->loop, request->req, &reply, SIZE_MAX, &request->generator);
}

/* After the final write h2o does not call on_proceed. It disposes of the request, which closes the
 * exchange. */
void send_stream_chunks(struct exchange *exchange, struct chunk *const *chunks, size_t count, bool last)
{
    struct request *request = request_of(exchange);
    h2o_iovec_t parts[STREAM_CHUNKS_PER_WRITE];
    for (size_t i = 0; i < count; i++) {
        struct slice bytes = stream_bytes_to_write(exchange, chunks[i]);
        parts[i] = h2o_iovec_init(bytes.data, bytes.size);
    }
    if (!request->generator.proceed) start_response(request);
    if (last && request->connection->loop->draining) request->req->http1_is_persistent = 0;
    flight_send(request->connection, request->req, parts, count,
                last ? H2O_SEND_STATE_FINAL : H2O_SEND_STATE_IN_PROGRESS);
}

/* --- browsers --- */

static bool has_header(const h2o_req_t *req, const h2o_token_t *header, struct slice value, bool exact)
{
    ssize_t at = h2o_find_header(&req->headers, header, -1);
    if (at < 0) return false;
    struct slice sent = slice_of_iovec(req->headers.entries[at].value);
    return exact ? slice_equal(sent, value) : slice_starts_with(sent, value);
}

static bool accepts_only_events(const h2o_req_t *req)
{
    return has_header(req, H2O_TOKEN_ACCEPT, SLICE("text/event-stream"), true);
}

/* A browser's EventSource sends all three headers. Libraries in other programs send at most the first two,
 * and fetch() in a page sends the first and the last. */
static bool is_event_source(const h2o_req_t *req)
{
    return accepts_only_events(req) && has_header(req, H2O_TOKEN_CACHE_CONTROL, SLICE("no-cache"), true) &&
           has_header(req, H2O_TOKEN_USER_AGENT, SLICE("Mozilla/"), false);
}

/* Open streams also end with an event when there is no leader, so every SSE client understands that one. */
bool wants_error_event(const h2o_req_t *req, enum outcome outcome)
{
    return outcome_facts(outcome)->retryable &&
           (is_event_source(req) || (outcome == OUTCOME_NO_LEADER && accepts_only_events(req)));
}

struct reply reply_with_error_event(struct loop *loop, enum outcome outcome, struct slice detail)
{
    struct reply reply = stream_reply(STREAM_SSE);
    reply.close = outcome == OUTCOME_SHUTTING_DOWN;
    if (!detail.size) detail = slice_text(outcome_facts(outcome)->title);
    buffer_add_text(&loop->scratch, "retry: 1000\n");
    stream_control("end", loop_view(loop)->applied, false, detail, STREAM_SSE, &loop->scratch);
    return reply;
}

/* --- opening --- */

void request_submit_stream(struct request *request, const struct route *route, struct call *call)
{
    h2o_req_t *req = request->req;
    call->request.form = form_of(request);
    if (h2o_memis(req->input.method.base, req->input.method.len, H2O_STRLIT("HEAD"))) {
        struct reply reply = stream_reply(call->request.form);
        exchange_close(&request->exchange);
        send_reply(request->connection->loop, req, &reply, (struct slice){0});
        call_free(call);
        return;
    }
    if (call->response.warning.size)
        request->warning = slice_of_iovec(
            h2o_strdup(&req->pool, (const char *)call->response.warning.data, call->response.warning.size));
    call->request.event_source = is_event_source(req);
    request_submit(request, route, call);
}
