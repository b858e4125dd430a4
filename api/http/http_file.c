/* Sends backups. The node has written the backup to an unlinked file, which the client reads at its own
 * pace. The file disappears when the node learns that the request has ended, for whatever reason. If the
 * disk runs full before that, the node truncates the file. A node without space passes a pipe instead. */
#include "api/http/http.h"

#include "api/call/backup_piece.h"

#include <linux/sockios.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

enum {
    PIECE_BYTES = 128 * 1024,
    PAUSE_MS = 2,
    PAUSES = 8, /* pieces that are delayed after the node has applied an entry */
    READER_MS =
        5 * 60 * 1000, /* This replaces CONNECTION_READER_MS, because the client may feed a slow pipe. */
};

/* This is stored in the pool of its request. */
struct file_body {
    h2o_generator_t generator; /* It comes first, because h2o passes its address to send_next. */
    struct loop *loop;
    int file;
    uint64_t at, size;
    char *piece;
    size_t filled;
    uint64_t applied; /* the node's applied index when the last piece was due */
    unsigned pauses;  /* how many more pieces are preceded by a pause */
    h2o_req_t *req;
    const struct exchange *exchange;
    struct timer pause;
};

/* A client that has closed only its sending side may still want its backup. A client that has disconnected
 * replies to any data with a reset, which hangs up the socket. */
void file_probe_client(struct request *request)
{
    struct epoll_event event = {.events = EPOLLONESHOT, .data.ptr = request};
    int fd = h2o_socket_get_fd(request->connection->socket), unacknowledged = 0;
    ioctl(fd, SIOCOUTQ, &unacknowledged); /* Unacknowledged bytes of an earlier response are a probe too. */
    if (!unacknowledged && request->req->version >= HEAD_VERSION_1_1)
        connection_write(request->connection, SLICE("HTTP/1.1 100 Continue\r\n\r\n"));
    epoll_ctl(http_thread.hangup_epoll, EPOLL_CTL_MOD, fd, &event);
}

static void close_file(void *arg)
{
    struct file_body *body = arg;
    heap_remove(&http_thread.backup_pauses, &body->pause);
    close(body->file);
}

/* The client knows the Content-Length, so it can tell that the backup is incomplete. */
static void abort_response(h2o_req_t *req)
{
    shutdown(h2o_socket_get_fd(connection_of(req)->socket), SHUT_RDWR);
    req->http1_is_persistent = 0;
    flight_send(connection_of(req), req, NULL, 0, H2O_SEND_STATE_FINAL);
}

static void send_piece(struct file_body *body)
{
    h2o_req_t *req = body->req;
    uint64_t left = body->size - body->at;
    size_t got = left < PIECE_BYTES ? left : PIECE_BYTES;
    enum backup_piece result = backup_piece_read(body->file, body->at, body->piece, got, &body->filled);
    if (result == BACKUP_PIECE_PENDING) {
        heap_set(&http_thread.backup_pauses, &body->pause, loop_now_ms(body->loop) + PAUSE_MS);
        return;
    }
    if (result == BACKUP_PIECE_FAILED) {
        abort_response(req);
        return;
    }
    h2o_iovec_t piece = h2o_iovec_init(body->piece, got);
    body->at += (uint64_t)got;
    bool last = body->at == body->size;
    if (last) backup_report_sent(body->exchange, body->size);
    metric_add(&body->loop->metrics->body_bytes_out, (uint64_t)got);
    flight_send(connection_of(req), req, &piece, 1, last ? H2O_SEND_STATE_FINAL : H2O_SEND_STATE_IN_PROGRESS);
}

void file_expire(struct loop *loop)
{
    uint64_t now_ms = loop_now_ms(loop);
    for (struct timer *first; (first = heap_first(&http_thread.backup_pauses)) && first->at_ms <= now_ms;) {
        heap_remove(&http_thread.backup_pauses, first);
        send_piece(CONTAINER_OF(first, struct file_body, pause));
    }
}

/* A client may share a machine and a disk with nodes, and reading at full speed would slow them down. So
 * there is a pause before each piece while the node is applying entries, and none while it is idle. */
static void send_next(h2o_generator_t *generator, h2o_req_t *req)
{
    struct file_body *body = (struct file_body *)generator;
    uint64_t applied = loop_view(body->loop)->applied;
    (void)req;
    if (applied != body->applied) body->pauses = PAUSES;
    body->applied = applied;
    if (!body->pauses) {
        send_piece(body);
        return;
    }
    body->pauses--;
    heap_set(&http_thread.backup_pauses, &body->pause, loop_now_ms(body->loop) + PAUSE_MS);
}

void file_send(struct loop *loop, h2o_req_t *req, const struct exchange *exchange, struct call *call)
{
    struct file_body *body = h2o_mem_alloc_shared(&req->pool, sizeof *body, close_file);
    struct reply reply = {.status = 200,
                          .type = operation_raw_type(call->request.operation),
                          .revision = call->response.revision,
                          .has_revision = true};
    *body = (struct file_body){.generator = {send_next, NULL},
                               .req = req,
                               .exchange = exchange,
                               .loop = loop,
                               .file = call->response.file,
                               .size = call->response.file_size,
                               .piece = h2o_mem_alloc_pool(&req->pool, PIECE_BYTES)};
    call->response.file_size = 0; /* The request owns the descriptor now. */
    bool head_only = h2o_memis(req->input.method.base, req->input.method.len, H2O_STRLIT("HEAD"));
    if (head_only)
        backup_report_sent(exchange, 0);
    else
        flight_set_reader_timeout(req, READER_MS);
    send_head(loop, req, &reply, body->size, &body->generator);
    if (head_only)
        flight_send(connection_of(req), req, NULL, 0, H2O_SEND_STATE_FINAL);
    else
        send_piece(body);
}
