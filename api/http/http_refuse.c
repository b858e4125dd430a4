/* Sends error responses, and throttles the clients that get too many.
 *
 * A client whose request is rejected can send the next one immediately, and so keep a thread busy that
 * other clients need. An address therefore gets only a limited number of error responses per second
 * without delay, and further ones come a second late. Successful requests from the same address are never
 * delayed. */
#include "api/http/http.h"

#include "base/resource.h"

enum { DELAY_MS = 1000 };

/* A delayed error response. It is stored in the pool of its request. */
struct refusal {
    struct timer timer;
    h2o_req_t *req;
    struct reply reply;
    struct slice body;
};

/* --- delayed responses --- */

static void on_dispose(void *arg)
{
    struct refusal *refusal = arg;
    heap_remove(&http_thread.delayed_errors, &refusal->timer);
}

void refuse_send_delayed(struct loop *loop, uint64_t now_ms)
{
    for (struct timer *first; (first = heap_first(&http_thread.delayed_errors)) && first->at_ms <= now_ms;) {
        struct refusal *refusal = CONTAINER_OF(first, struct refusal, timer);
        heap_remove(&http_thread.delayed_errors, first);
        send_reply(loop, refusal->req, &refusal->reply, refusal->body);
    }
}

static struct slice copy_to_pool(h2o_req_t *req, struct slice text)
{
    return slice_of_iovec(h2o_strdup(&req->pool, (const char *)text.data, text.size));
}

static void delay(struct connection *connection, h2o_req_t *req, const struct reply *reply, struct slice body)
{
    struct loop *loop = connection->loop;
    struct refusal *refusal = h2o_mem_alloc_shared(&req->pool, sizeof *refusal, on_dispose);
    *refusal = (struct refusal){.req = req, .reply = *reply, .body = copy_to_pool(req, body)};
    if (reply->allow) refusal->reply.allow = (const char *)copy_to_pool(req, slice_text(reply->allow)).data;
    refusal->reply.warning = copy_to_pool(req, reply->warning);
    refusal->reply.request = copy_to_pool(req, reply->request);
    heap_set(&http_thread.delayed_errors, &refusal->timer, loop_now_ms(loop) + DELAY_MS);
}

/* --- error responses --- */

/* A response is not delayed if other clients need the connection, or the memory of a large request, in the
 * meantime. It is delayed even after a half-close, because clients could otherwise use that to avoid the
 * delay. */
static bool may_delay(const struct connection *connection)
{
    const struct loop *loop = connection->loop;
    return connection->over_limit == REFUSED_NOT && !loop->draining &&
           pool_admits(loop->api->shared.pool, POOL_REQUEST, HTTP_ENTITY_MAX);
}

void send_refusal(struct loop *loop, h2o_req_t *req, const struct reply *reply, struct slice body)
{
    struct connection *connection = connection_of(req);
    if (!client_connection_count_error(&connection->client, reply->status == 401) || !may_delay(connection)) {
        send_reply(loop, req, reply, body);
        return;
    }
    resource_count_rejection(RESOURCE_ADDRESS_ERRORS);
    delay(connection, req, reply, body);
}

void refuse(struct loop *loop, h2o_req_t *req, const struct operation *operation,
            const struct problem *problem)
{
    exchange_count_unsubmitted(&http_of(connection_of(req))->request.exchange, operation, problem->outcome);
    if (wants_error_event(req, problem->outcome)) {
        send_problem(loop, req, problem);
        return;
    }
    struct reply reply = request_reply_to_problem(loop, req, problem);
    send_refusal(loop, req, &reply, buffer_slice(&loop->scratch));
}

void refuse_over_limit(struct loop *loop, h2o_req_t *req, enum metrics_refusal why)
{
    bool address = why == REFUSED_ADDRESS;
    struct problem problem = problem_overloaded(capacity_lacking(why), NULL);
    problem.limit = address ? loop->api->address_max : loop->api->connections_max;
    req->http1_is_persistent = 0;
    refuse(loop, req, NULL, &problem);
}

struct reply connection_reply_to_problem(const struct connection *connection, const struct problem *problem,
                                         struct buffer *body)
{
    const struct http_guest *guest = http_of(connection)->guest;
    return (guest ? guest->reply_to_problem : reply_to_problem)(problem, body);
}

void refuse_unfinished(struct connection *connection)
{
    struct loop *loop = connection->loop;
    struct problem problem = problem_overloaded(RESOURCE_BYTES_IN_FLIGHT, NULL);
    struct buffer body = {0}, text = {0};
    struct reply reply = connection_reply_to_problem(connection, &problem, &body);
    metrics_request(loop->metrics, NULL, problem.outcome, 0);
    loop_view(loop);
    buffer_printf(
        &text,
        "HTTP/1.1 503 Service Unavailable\r\nConnection: close\r\nContent-Length: %zu\r\nServer: coordd\r\n"
        "Content-Type: %s\r\nCache-Control: no-store\r\nX-Content-Type-Options: nosniff\r\n"
        "Coord-Node: %s\r\nCoord-Leader: %.*s\r\nCoord-Term: %s\r\nRetry-After: 1\r\n",
        body.size, reply.type, loop->api->node, (int)http_thread.leader_size, http_thread.leader,
        http_thread.term);
    if (http_thread.cluster_id) buffer_printf(&text, "Coord-Cluster: %s\r\n", http_thread.cluster);
    if (http_thread.shared->is_sandbox) buffer_add_text(&text, "Coord-Sandbox: true\r\n");
    buffer_add_text(&text, "\r\n");
    buffer_add_slice(&text, buffer_slice(&body));
    connection_write(connection, buffer_slice(&text));
    buffer_free(&body);
    buffer_free(&text);
}
