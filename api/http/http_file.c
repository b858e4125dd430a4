/* Backups on their way out: the node has written a file, and the client takes it in its own time. It has no
 * name any more, and is gone when the node hears that the request has ended, however it did. The node empties
 * it before when its disk runs full. */
#include "api/http/http.h"

#include <errno.h>
#include <linux/sockios.h>
#include <netinet/tcp.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

enum {
    PIECE_BYTES = 128 * 1024,
    REST_MS = 2,
    RESTS = 8,                 /* after the last entry that was seen to be applied: others go on */
    READER_MS = 5 * 60 * 1000, /* instead of HTTP_READER_MS: it may be a pipe to a disk or a person */
};

/* In the pool of its request. */
struct file_body {
    h2o_generator_t generator; /* first: h2o hands it back */
    struct loop *loop;
    int file;
    uint64_t at, size;
    char *piece;
    uint64_t applied; /* when the last piece was due */
    unsigned rests;   /* still to come, one before each piece */
    h2o_req_t *req;
    struct timer rest;
};

/* A client that closed its sending side may still want its backup. One that is gone answers with a reset to
 * whatever it gets, and then the socket hangs up. */
void file_ask_whether_there(struct request *request)
{
    static const char interim[] = "HTTP/1.1 100 Continue\r\n\r\n";
    struct epoll_event event = {.events = EPOLLONESHOT, .data.ptr = request};
    int fd = h2o_socket_get_fd(request->connection->socket), on_its_way = 0;
    ioctl(fd, SIOCOUTQ, &on_its_way); /* of an earlier answer, which asks as well */
    bool asks = !on_its_way && request->req->version >= GATE_VERSION_1_1;
    if (asks && request->connection->secure)
        secure_say(request->connection, interim, sizeof interim - 1);
    else if (asks)
        send(fd, interim, sizeof interim - 1, MSG_DONTWAIT | MSG_NOSIGNAL);
    epoll_ctl(request->connection->loop->hangup_epoll, EPOLL_CTL_MOD, fd, &event);
}

static void close_file(void *arg)
{
    struct file_body *body = arg;
    heap_remove(&body->loop->rests, &body->rest);
    close(body->file);
}

/* The client has been told how much comes, so it sees that this is not all. */
static void break_off(h2o_req_t *req)
{
    shutdown(h2o_socket_get_fd(connection_of(req)->socket), SHUT_RDWR);
    req->http1_is_persistent = 0;
    flight_send(connection_of(req), req, NULL, 0, H2O_SEND_STATE_FINAL);
}

static void send_piece(struct file_body *body)
{
    h2o_req_t *req = body->req;
    uint64_t left = body->size - body->at;
    ssize_t got;
    do got = pread(body->file, body->piece, left < PIECE_BYTES ? left : PIECE_BYTES, (off_t)body->at);
    while (got < 0 && errno == EINTR);
    if (got <= 0) {
        break_off(req);
        return;
    }
    h2o_iovec_t piece = h2o_iovec_init(body->piece, (size_t)got);
    body->at += (uint64_t)got;
    bool last = body->at == body->size;
    metric_add(&body->loop->metrics->body_bytes_out, (uint64_t)got);
    flight_send(connection_of(req), req, &piece, 1, last ? H2O_SEND_STATE_FINAL : H2O_SEND_STATE_IN_PROGRESS);
}

void file_expire(struct loop *loop)
{
    uint64_t now_ms = loop_now_ms(loop);
    for (struct timer *first; (first = heap_first(&loop->rests)) && first->at_ms <= now_ms;) {
        heap_remove(&loop->rests, first);
        send_piece(CONTAINER_OF(first, struct file_body, rest));
    }
}

/* A client may share machine and disk with nodes, and take its backup as fast as those can. So there is a
 * rest before each piece as long as others commit; when nobody does, it goes at once. */
static void send_next(h2o_generator_t *generator, h2o_req_t *req)
{
    struct file_body *body = (struct file_body *)generator;
    uint64_t applied = loop_view(body->loop)->applied;
    (void)req;
    if (applied != body->applied) body->rests = RESTS;
    body->applied = applied;
    if (!body->rests) {
        send_piece(body);
        return;
    }
    body->rests--;
    heap_set(&body->loop->rests, &body->rest, loop_now_ms(body->loop) + REST_MS);
}

/* The connection ends with it: what the kernel still has of it then is the patient one's, too. */
static void be_patient(h2o_req_t *req)
{
    int fd = h2o_socket_get_fd(connection_of(req)->socket);
    setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &(unsigned){READER_MS}, sizeof(unsigned));
    req->http1_is_persistent = 0;
}

void file_send(struct loop *loop, h2o_req_t *req, struct call *call)
{
    struct file_body *body = h2o_mem_alloc_shared(&req->pool, sizeof *body, close_file);
    struct reply reply = {.status = 200,
                          .type = operation_raw_type(call->operation),
                          .revision = call->revision,
                          .has_revision = true};
    *body = (struct file_body){.generator = {send_next, NULL},
                               .req = req,
                               .loop = loop,
                               .file = call->file,
                               .size = call->file_size,
                               .piece = h2o_mem_alloc_pool(&req->pool, PIECE_BYTES)};
    call->file_size = 0; /* the descriptor is the request's now */
    bool head_only = h2o_memis(req->input.method.base, req->input.method.len, H2O_STRLIT("HEAD"));
    if (!head_only) be_patient(req);
    send_head(loop, req, &reply, body->size, &body->generator);
    if (head_only)
        flight_send(connection_of(req), req, NULL, 0, H2O_SEND_STATE_FINAL);
    else
        send_piece(body);
}
