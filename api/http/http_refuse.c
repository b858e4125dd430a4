/* What is refused, and what each client may take.
 *
 * A client whose requests are refused may send the next one at once, and so keep a thread busy that others
 * wait for. So an address gets only so many refusals a second at once. What is more comes a second late:
 * requests that are served are never held up, however many others of their address are refused. */
#include "api/http/http.h"

#include "api/call/caller.h"

enum {
    LATE_MS = 1000,
    GUESS = 10 /* a wrong credential counts as so many refusals */
};

/* An answer that waits. Lies in the pool of its request. */
struct refusal {
    struct timer timer;
    struct connection *connection;
    h2o_req_t *req;
    struct reply reply;
    struct slice body;
};

/* --- late answers: also to who has closed its side, or that would be the way to have them at once --- */

static void on_dispose(void *arg)
{
    struct refusal *refusal = arg;
    heap_remove(&refusal->connection->loop->late, &refusal->timer);
}

void refuse_late(struct loop *loop, uint64_t now_ms)
{
    for (struct timer *first; (first = heap_first(&loop->late)) && first->at_ms <= now_ms;) {
        struct refusal *refusal = CONTAINER_OF(first, struct refusal, timer);
        heap_remove(&loop->late, first);
        send_reply(loop, refusal->req, &refusal->reply, refusal->body);
    }
}

static struct slice keep(h2o_req_t *req, struct slice text)
{
    return slice_of_iovec(h2o_strdup(&req->pool, (const char *)text.data, text.size));
}

static void put_off(struct connection *connection, h2o_req_t *req, const struct reply *reply,
                    struct slice body)
{
    struct loop *loop = connection->loop;
    struct refusal *refusal = h2o_mem_alloc_shared(&req->pool, sizeof *refusal, on_dispose);
    *refusal =
        (struct refusal){.connection = connection, .req = req, .reply = *reply, .body = keep(req, body)};
    if (reply->allow) refusal->reply.allow = (const char *)keep(req, slice_text(reply->allow)).data;
    refusal->reply.warning = keep(req, reply->warning);
    refusal->reply.request = keep(req, reply->request);
    heap_set(&loop->late, &refusal->timer, loop_now_ms(loop) + LATE_MS);
}

/* --- refusals --- */

/* Not where others would miss the connection, or the memory of a large request, meanwhile. */
static bool may_be_late(const struct connection *connection)
{
    const struct loop *loop = connection->loop;
    return connection->why == REFUSED_NOT && !loop->draining && flight_has_room(loop, HTTP_ENTITY_MAX);
}

void send_refusal(struct loop *loop, h2o_req_t *req, const struct reply *reply, struct slice body)
{
    struct connection *connection = connection_of(req);
    unsigned count = reply->status == 401 ? GUESS : 1;
    if (!quota_refusal(loop->api->quota, connection->address, count, loop_now_ns(loop)) ||
        !may_be_late(connection)) {
        send_reply(loop, req, reply, body);
        return;
    }
    metric_add(&loop->metrics->refused[REFUSED_REFUSALS], 1);
    put_off(connection, req, reply, body);
}

void refuse(struct loop *loop, h2o_req_t *req, size_t row, const struct problem *problem)
{
    metrics_request(loop->metrics, row, problem->outcome, 0);
    if (stream_put_off(loop, req, problem->outcome, problem->detail)) return;
    loop->scratch.size = 0;
    struct reply reply = reply_to_problem(problem, &loop->scratch);
    send_refusal(loop, req, &reply, buffer_slice(&loop->scratch));
}

void refuse_for_room(struct loop *loop, h2o_req_t *req, enum metrics_refusal why)
{
    bool address = why == REFUSED_ADDRESS;
    metric_add(&loop->metrics->refused[why], 1);
    req->http1_is_persistent = 0;
    refuse(loop, req, metrics_row_of_none(loop->metrics),
           &(struct problem){
               .outcome = OUTCOME_OVERLOADED,
               .limit = address ? loop->api->address_max : loop->api->connections_max,
               .detail = address ? SLICE("too many connections to this node are open from your address")
                                 : SLICE("too many connections to this node are open")});
}

/* --- what each client may take --- */

static bool admit(struct loop *loop, const struct quota_answer *answer, struct problem *problem)
{
    static const struct {
        enum metrics_refusal refusal;
        const char *detail;
    } limits[] = {
        [QUOTA_LEFT] = {REFUSED_NOT, ""},
        [QUOTA_CONNECTIONS] = {REFUSED_CLIENT_CONNECTIONS, "you have too many connections to this node"},
        [QUOTA_WAITING] = {REFUSED_CLIENT_WAITING, "too many of your requests to this node wait"},
        [QUOTA_REQUESTS] = {REFUSED_CLIENT_REQUESTS,
                            "you send this node more requests a second than you may"},
        [QUOTA_BYTES] = {REFUSED_CLIENT_BYTES,
                         "you exchange more bytes a second with this node than you may"},
    };
    if (answer->over == QUOTA_LEFT) return true;
    metric_add(&loop->metrics->refused[limits[answer->over].refusal], 1);
    problem->outcome = OUTCOME_TOO_MANY_REQUESTS;
    problem->detail = slice_text(limits[answer->over].detail);
    problem->limit = answer->limit;
    problem->retry_s = answer->retry_s;
    return false;
}

/* Who it is, where that is checked: one that is not who it says is refused by the node. Else where it is. */
static uint64_t client_of(const struct connection *connection, const struct caller *caller)
{
    bool known = caller && caller->key.size && loop_view(connection->loop)->access_on;
    return known ? quota_client(caller->key) : connection->address;
}

/* A connection is the client's that asked last on it: those of a proxy go from one to another. */
static struct quota_answer open_connection(struct quota *quota, struct connection *connection,
                                           uint64_t client)
{
    struct quota_answer answer = {.over = QUOTA_LEFT};
    if (connection->owner == client) return answer;
    answer = quota_open(quota, client, QUOTA_CONNECTIONS);
    if (answer.over != QUOTA_LEFT) return answer;
    client_gone(connection);
    connection->owner = client;
    return answer;
}

void client_gone(struct connection *connection)
{
    if (connection->owner) quota_leave(connection->loop->api->quota, connection->owner, QUOTA_CONNECTIONS);
    connection->owner = 0;
}

bool client_admits(struct loop *loop, h2o_req_t *req, const struct caller *caller, struct problem *problem)
{
    struct quota *quota = loop->api->quota;
    struct connection *connection = connection_of(req);
    if (!quota_is_on(quota) || (caller && caller->kind == CALLER_ADMIN)) return true;
    uint64_t client = client_of(connection, caller);
    struct quota_answer answer = open_connection(quota, connection, client);
    if (answer.over == QUOTA_LEFT)
        answer = quota_request(quota, client, req->entity.len, loop_now_ns(loop));
    else
        req->http1_is_persistent = 0;
    if (answer.over == QUOTA_LEFT) connection->client = client;
    return admit(loop, &answer, problem);
}

/* In the pool of its request. */
struct place {
    struct quota *quota;
    uint64_t client;
};

static void leave(void *arg)
{
    const struct place *place = arg;
    quota_leave(place->quota, place->client, QUOTA_WAITING);
}

bool client_may_wait(struct loop *loop, h2o_req_t *req, struct problem *problem)
{
    struct quota *quota = loop->api->quota;
    uint64_t client = connection_of(req)->client;
    if (!client) return true;
    struct quota_answer answer = quota_open(quota, client, QUOTA_WAITING);
    if (answer.over == QUOTA_LEFT)
        *(struct place *)h2o_mem_alloc_shared(&req->pool, sizeof(struct place), leave) =
            (struct place){quota, client};
    return admit(loop, &answer, problem);
}
