/* A request is held while its call is with the node. Meanwhile h2o polls its socket for us without reading,
 * so a client that dies is seen at once, and a keep-alive connection costs no change of its polling. A client
 * that closed its side, or sent its next request early, leaves the socket readable for good: then a second
 * epoll that looks for hang-ups only takes over for requests that wait. */
#include "api/http/http.h"

#include "base/check.h"
#include "base/memory.h"
#include "coord/wall_time.h"
#include "coord/primitive/backup.h"

#include <errno.h>
#include <sys/epoll.h>
#include <sys/socket.h>

enum { QUICK_MS = 1000 /* so long a client that closed its sending side may wait for its answer */ };

static struct loop *loop_of(const struct request *request)
{
    return request->connection->loop;
}

static int descriptor_of(const struct request *request)
{
    return h2o_socket_get_fd(request->connection->socket);
}

static void notify(struct loop *loop, enum notice_kind kind, struct call *call, uint64_t number)
{
    struct notice *notice = memory_new(sizeof *notice);
    *notice = (struct notice){.kind = kind, .number = number, .call = call};
    mailbox_notify(loop->api->mailbox, notice);
}

/* --- the socket of a held request --- */

static void unlisten(struct request *request)
{
    if (!request->listening) return;
    h2o_socket_read_stop(request->connection->socket);
    request->listening = false;
}

/* What TLS has to read may be a farewell; later it is the client's next request. */
static void watch_hangup(struct request *request, int how)
{
    bool looks = request->connection->secure && how == EPOLL_CTL_ADD;
    struct epoll_event event = {.events = EPOLLRDHUP | EPOLLONESHOT | (looks ? EPOLLIN : 0),
                                .data.ptr = request};
    int rc = epoll_ctl(loop_of(request)->hangup_epoll, how, descriptor_of(request), &event);
    request->watched = rc == 0;
}

static void unwatch(struct request *request)
{
    if (!request->watched) return;
    epoll_ctl(loop_of(request)->hangup_epoll, EPOLL_CTL_DEL, descriptor_of(request), NULL);
    request->watched = false;
}

/* Parts request and call, in whichever way the request ends. */
static struct call *release(struct request *request)
{
    struct call *call = request->call;
    unlisten(request);
    unwatch(request);
    heap_remove(&loop_of(request)->deadlines, &request->deadline);
    request->connection->held = NULL;
    request->call = NULL;
    call->request = NULL;
    return call;
}

/* --- ends without an answer --- */

static void tell_gone(struct loop *loop, const struct call *call)
{
    if (call->wait_ms || call->stream) notify(loop, NOTICE_GONE, NULL, call->number);
}

static void count_answer(struct loop *loop, const struct request *request, enum outcome outcome)
{
    metrics_request(loop->metrics, request->route->number, outcome, loop_now_ns(loop) - request->started_ns);
}

static void end(struct request *request, const struct problem *problem)
{
    struct loop *loop = loop_of(request);
    const struct call *call = release(request);
    tell_gone(loop, call);
    count_answer(loop, request, problem->outcome);
    send_problem(loop, request->req, problem);
}

/* Nobody reads what is written now; writing is what makes h2o close the connection. */
static void gone(struct request *request)
{
    metric_add(&loop_of(request)->metrics->gone, 1);
    if (request->stream) {
        stream_close(request->stream);
        return;
    }
    request->req->http1_is_persistent = 0;
    end(request, &(struct problem){.outcome = OUTCOME_OUTCOME_UNKNOWN,
                                   .detail = SLICE("the client closed its side of the connection")});
}

static void out_of_time(struct request *request)
{
    bool query = request->route->operation->kind == OPERATION_QUERY ||
                 request->route->operation->kind == OPERATION_STREAM;
    end(request, &(struct problem){.outcome = query ? OUTCOME_OVERLOADED : OUTCOME_OUTCOME_UNKNOWN,
                                   .detail = SLICE("the node did not answer in time")});
}

/* The pool of the request is cleared while its call is still out: the connection broke. */
static void on_dispose(void *arg)
{
    struct request *request = arg;
    if (request->stream) {
        unwatch(request);
        request->connection->held = NULL;
        stream_lost(request->stream);
        return;
    }
    if (!request->call) return;
    struct loop *loop = loop_of(request);
    tell_gone(loop, release(request));
}

/* Could it be granted something that is to be taken back when nobody hears of it? (While the node has a call,
 * call->operation is the node's to change: ask that of the route.) */
static bool may_be_granted(const struct operation *operation)
{
    const struct record *result = operation->result;
    for (size_t i = 0; result && i < result->field_count; i++)
        if (result->fields[i].type == FIELD_RESULTS) return true; /* a transaction */
    return operation->undo != NULL;
}

/* Readable while its request is held: the client died, closed, or sends its next request. One that closed
 * only its sending side still reads a quick answer; if it waits it counts as gone, since nothing tells the
 * two apart. */
static void on_stir(h2o_socket_t *socket, const char *error)
{
    struct request *request = ((struct connection *)socket->on_close.data)->held;
    char byte;
    ssize_t got = recv(h2o_socket_get_fd(socket), &byte, 1, MSG_PEEK | MSG_DONTWAIT);
    (void)error;
    if (got < 0 && (errno == EAGAIN || errno == EINTR)) return;
    if (got < 0) {
        gone(request);
        return;
    }
    unlisten(request);
    if (request->call->wait_ms || request->call->stream || may_be_granted(request->route->operation))
        watch_hangup(request, EPOLL_CTL_ADD);
}

static void hung_up(struct request *request, uint32_t events)
{
    uint64_t quick_ms = loop_now_ms(loop_of(request)) + QUICK_MS;
    bool waits = request->stream || request->call->wait_ms || request->call->stream;
    if (events == EPOLLIN && !secure_is_over(request->connection))
        watch_hangup(request, EPOLL_CTL_MOD);
    else if (request->call && request->route->operation == operation_backup &&
             !(events & (EPOLLHUP | EPOLLERR)))
        file_ask_whether_there(request);
    else if (waits)
        gone(request);
    else if (quick_ms < request->deadline.at_ms)
        heap_set(&loop_of(request)->deadlines, &request->deadline, quick_ms);
}

void on_hangups(h2o_socket_t *socket, const char *error)
{
    struct loop *loop = socket->data;
    struct epoll_event events[64];
    (void)error;
    int count = epoll_wait(loop->hangup_epoll, events, sizeof events / sizeof *events, 0);
    for (int i = 0; i < count; i++) hung_up(events[i].data.ptr, events[i].events);
}

void hold_expire(struct loop *loop)
{
    uint64_t now_ms = loop_now_ms(loop);
    for (struct timer *first; (first = heap_first(&loop->deadlines)) && first->at_ms <= now_ms;) {
        if (first == &loop->accept_again) {
            heap_remove(&loop->deadlines, first);
            accept_start(loop);
        } else {
            out_of_time(CONTAINER_OF(first, struct request, deadline));
        }
    }
}

static void refuse_all(struct connection *connection)
{
    for (struct connection *next; connection; connection = next) {
        next = connection->next;
        if (connection->held && connection->held->call)
            end(connection->held, &(struct problem){.outcome = OUTCOME_SHUTTING_DOWN});
    }
}

void hold_refuse_all(struct loop *loop)
{
    refuse_all(loop->connections);
    refuse_all(loop->spares);
}

void hold_end_streams(struct loop *loop)
{
    for (struct connection *connection = loop->connections, *next; connection; connection = next) {
        next = connection->next;
        if (connection->held && connection->held->stream) stream_close(connection->held->stream);
    }
}

/* --- to the node and back --- */

static void count_out(struct loop *loop)
{
    metric_set(&loop->metrics->under_way, loop->calls_out);
    metric_set(&loop->metrics->waiting, loop->waiting_out);
}

void hold_request(struct loop *loop, h2o_req_t *req, const struct route *route, enum reply_form form,
                  struct call *call)
{
    struct request *request = h2o_mem_alloc_shared(&req->pool, sizeof *request, on_dispose);
    *request = (struct request){
        .connection = connection_of(req),
        .req = req,
        .call = call,
        .route = route,
        .form = form,
        .started_ns = loop_now_ns(loop),
        .listening = true,
    };
    CHECK(!request->connection->held);
    request->connection->held = request;
    call->request = request;
    call->next = NULL;
    *loop->submitted_end = call;
    loop->submitted_end = &call->next;
    loop->calls_out++;
    loop->waiting_out += call->wait_ms != 0;
    heap_set(&loop->deadlines, &request->deadline, call->arrived_ms + call->wait_ms + HTTP_ANSWER_MS);
    h2o_socket_read_start(request->connection->socket, on_stir);
}

/* A grant that finds nobody goes back to the node, which undoes it. */
static void drop_late(struct loop *loop, struct call *call)
{
    if (call->stream && call->outcome == OUTCOME_OK)
        stream_lost(call->stream); /* the node may have heard of its end before its beginning */
    else if (call->stream)
        stream_free(call->stream);
    if (may_be_granted(call->operation) && problem_facts(call->outcome)->status < 300) {
        metric_add(&loop->metrics->undelivered, 1);
        notify(loop, NOTICE_UNDELIVERED, call, call->number);
    } else {
        call_free(call);
    }
}

static void begin_stream(struct request *request, struct stream *stream)
{
    request->connection->held = request;
    request->stream = stream;
    watch_hangup(request, EPOLL_CTL_ADD);
    stream_begin(stream, request);
}

/* There is no room for so large an answer: whoever comes back later gets it. What was granted is taken back.
 */
static void withhold(struct loop *loop, const struct request *request, struct call *call)
{
    bool query = call->operation->kind == OPERATION_QUERY;
    struct problem problem = {.outcome = query ? OUTCOME_OVERLOADED : OUTCOME_OUTCOME_UNKNOWN,
                              .detail = SLICE("too many bytes of large answers are under way")};
    metric_add(&loop->metrics->refused[REFUSED_BYTES], 1);
    count_answer(loop, request, problem.outcome);
    send_problem(loop, request->req, &problem);
    drop_late(loop, call);
}

static void answer(struct loop *loop, struct call *call)
{
    struct request *request = call->request;
    loop->calls_out--;
    loop->waiting_out -= call->wait_ms != 0;
    if (!request) {
        drop_late(loop, call);
        return;
    }
    release(request);
    if (call->page && call->outcome == OUTCOME_OK) {
        serve_page(loop, request->req, call->page, slice_of_iovec(request->req->input.method));
        call_free(call);
        return;
    }
    if (call->stream && call->outcome == OUTCOME_OK) {
        count_answer(loop, request, call->outcome);
        begin_stream(request, call->stream);
        call_free(call);
        return;
    }
    if (call->stream) {
        stream_free(call->stream);
        if (stream_put_off(loop, request->req, call->outcome, call->detail)) {
            count_answer(loop, request, call->outcome);
            call_free(call);
            return;
        }
    }
    if (call->file_size) {
        count_answer(loop, request, call->outcome);
        file_send(loop, request->req, call);
        call_free(call);
        return;
    }
    loop->scratch.size = 0;
    bool condition = (call->operation->flags & OPERATION_CONDITION) || call_waits_settled(call);
    if (call->outcome == OUTCOME_UNCHANGED && condition) {
        call->outcome = OUTCOME_PRECONDITION_FAILED;
        call->detail = SLICE("the wait is over, and the condition does not hold");
    }
    if (call->shape) wall_time_show(call->shape, (void *)(uintptr_t)call->result, call->ahead_ms);
    call->ahead_ms = 0; /* it may be withheld */
    struct reply reply = reply_to_call(request->route, call, request->form, &loop->scratch);
    if (call->operation->kind != OPERATION_RENEWAL && !flight_has_room(loop, loop->scratch.size)) {
        withhold(loop, request, call);
        return;
    }
    count_answer(loop, request, call->outcome);
    if (reply.status == 401 || reply.status == 403)
        send_refusal(loop, request->req, &reply, buffer_slice(&loop->scratch));
    else
        send_reply(loop, request->req, &reply, buffer_slice(&loop->scratch));
    call_free(call);
}

/* A large answer takes a millisecond or more: others do not wait for several of them. A stream's is short,
 * however large its request was, and comes before its events. */
void hold_answer_large(struct loop *loop)
{
    struct call *call = loop->large;
    if (!call) return;
    loop->large = call->next;
    if (!loop->large) loop->large_end = &loop->large;
    answer(loop, call);
    count_out(loop);
}

void hold_answer(struct loop *loop, struct call *calls)
{
    for (struct call *call = calls, *next; call; call = next) {
        next = call->next;
        if (!call->weight || call->stream) {
            answer(loop, call);
            continue;
        }
        call->next = NULL;
        *loop->large_end = call;
        loop->large_end = &call->next;
    }
    count_out(loop);
}
