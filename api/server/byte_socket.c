/* The connections of the etcd port. A client that speaks HTTP/2 is connected to api/etcd/grpc.h, and any other
 * goes to h2o for the JSON gateway.
 *
 * h2o only polls the socket of a gRPC connection. The responses of a pass are collected and written at its
 * end, with one system call for each connection.
 *
 * A stream of renewals never ends, so a gRPC connection does not set `in_flight`. If it is a spare connection,
 * it can therefore be closed to admit a newer one. */
#include "api/http/http.h"

#include "api/etcd/grpc.h"
#include "base/memory.h"

#include <errno.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

enum {
    READ_BYTES = 64 * 1024,   /* from one connection in each pass */
    WRITE_BYTES = 256 * 1024, /* to one connection in each pass */
    TLS_RECORD_MIN = 22,
    RECENT_MS = 1000,
};

struct grpc_socket {
    struct connection *connection;
    struct grpc *grpc;
    LIST_ENTRY(grpc_socket) link; /* in loop->grpc_writers while `listed` is set */
    bool listed;
    bool blocked;          /* h2o reports when the socket is writable again. */
    struct buffer pending; /* what the socket did not take */
};

static int descriptor_of(const struct connection *connection)
{
    return h2o_socket_get_fd(connection->socket);
}

static size_t unread_bytes(const struct connection *connection)
{
    int size = 0;
    return ioctl(descriptor_of(connection), FIONREAD, &size) == 0 ? (size_t)size : 0;
}

/* HTTP/2 has its own end, so TLS needs no close_notify. */
static void close_socket(h2o_socket_t *socket, const char *error)
{
    (void)error;
    secure_skip_close_notify(socket->on_close.data);
    h2o_socket_close(socket);
}

void etcd_close(struct connection *connection)
{
    struct grpc_socket *end = connection->grpc;
    if (!end) return;
    grpc_free(end->grpc);
    if (end->listed) LIST_REMOVE(end, link);
    buffer_free(&end->pending);
    free(end);
    connection->grpc = NULL;
}

/* --- writing --- */

static void on_output(void *context)
{
    struct grpc_socket *end = context;
    if (end->listed || end->blocked) return;
    end->listed = true;
    LIST_INSERT_HEAD(&end->connection->loop->grpc_writers, end, link);
}

static void on_writable(h2o_socket_t *socket, const char *error)
{
    const struct connection *connection = socket->on_close.data;
    (void)error;
    connection->grpc->blocked = false;
    on_output(connection->grpc);
}

/* Removes what the socket takes from the front of `bytes`. Returns false if the connection has failed. */
static bool write_some(const struct connection *connection, struct slice *bytes)
{
    while (bytes->size) {
        ssize_t sent = connection->secure ? secure_send(connection, *bytes)
                                          : send(descriptor_of(connection), bytes->data, bytes->size,
                                                 MSG_NOSIGNAL | MSG_DONTWAIT);
        if (sent < 0) return errno == EAGAIN || errno == EINTR;
        *bytes = slice_skip(*bytes, (size_t)sent);
    }
    return true;
}

/* Further input would reset the connection before the client has read its last responses. That is unlikely
 * after a silence, and an idle client may take long to notice the end and delay a shutdown. */
static void close_gracefully(struct connection *connection)
{
    bool silent =
        connection->since_ms + RECENT_MS <= loop_now_ms(connection->loop) && !unread_bytes(connection);
    etcd_close(connection);
    if (silent)
        close_socket(connection->socket, NULL);
    else
        flight_linger(connection, close_socket);
}

static void flush(struct grpc_socket *end)
{
    struct connection *connection = end->connection;
    struct buffer *scratch = &connection->loop->scratch, rest = {0};
    bool has_streams = grpc_stream_count(end->grpc) > 0;
    scratch->size = 0;
    bool more = end->pending.size || grpc_output(end->grpc, scratch, WRITE_BYTES);
    struct slice bytes = buffer_slice(end->pending.size ? &end->pending : scratch);
    if (bytes.size && has_streams) connection->since_ms = loop_now_ms(connection->loop);
    if (!write_some(connection, &bytes)) {
        close_socket(connection->socket, NULL);
        return;
    }
    if (bytes.size) buffer_add_slice(&rest, bytes);
    buffer_free(&end->pending);
    end->pending = rest;
    flight_set_unsent(connection, rest.capacity);
    if (more || rest.size) {
        end->blocked = true;
        h2o_socket_notify_write(connection->socket, on_writable);
    } else if (grpc_is_done(end->grpc)) {
        close_gracefully(connection);
    }
}

void etcd_end_pass(struct loop *loop)
{
    rpc_host_run(loop->rpcs);
    for (struct grpc_socket *end; (end = LIST_FIRST(&loop->grpc_writers));) {
        LIST_REMOVE(end, link);
        end->listed = false;
        if (!end->blocked) flush(end);
    }
}

/* --- reading --- */

/* An expiry barrier promises that every renewal that has arrived is read, wherever it is in the socket's
 * buffer. The space takes a whole TLS record, so OpenSSL never keeps decrypted bytes. */
static void on_readable(h2o_socket_t *socket, const char *error)
{
    struct connection *connection = socket->on_close.data;
    struct loop *loop = connection->loop;
    bool barrier = dispatcher_has_barrier(&loop->dispatcher);
    size_t wanted = barrier ? unread_bytes(connection) : connection->secure ? READ_BYTES : 0, taken = 0;
    uint8_t space[READ_BYTES];
    do {
        ssize_t got = connection->secure ? secure_read(connection, space, sizeof space)
                                         : recv(descriptor_of(connection), space, sizeof space, MSG_DONTWAIT);
        if (got == 0 || (got < 0 && errno != EAGAIN && errno != EINTR)) {
            close_socket(socket, error);
            return;
        }
        /* OpenSSL also stops after a record without application data. */
        if (got < 0 && !(barrier && unread_bytes(connection))) break;
        if (got > 0) grpc_input(connection->grpc->grpc, slice_of(space, (size_t)got));
        taken += got > 0 ? (size_t)got : TLS_RECORD_MIN;
    } while (taken < wanted);
    connection->since_ms = loop_now_ms(loop);
    loop->served_others = true;
    on_output(connection->grpc);
}

/* --- opening --- */

static bool has_room(void *context)
{
    struct connection *connection = ((struct grpc_socket *)context)->connection;
    if (connection_has_room(connection)) return true;
    metric_add(&connection->loop->metrics->refused[connection->over_limit], 1);
    return false;
}

static void set_tick(struct connection *connection)
{
    struct loop *loop = connection->loop;
    uint64_t ms = loop->api->idle_ms < GRPC_TICK_MS ? loop->api->idle_ms : GRPC_TICK_MS;
    heap_set(&loop->timeouts, &connection->timeout, loop_now_ms(loop) + ms);
}

static void open_grpc(struct connection *connection)
{
    struct loop *loop = connection->loop;
    const char *certificate = connection_certificate(connection);
    struct grpc_socket *end = memory_new(sizeof *end);
    end->connection = connection;
    end->grpc = grpc_new(&(struct grpc_options){.host = loop->rpcs,
                                                .connection = &connection->client,
                                                .certificate = slice_text(certificate ? certificate : ""),
                                                .context = end,
                                                .on_output = on_output,
                                                .has_room = has_room});
    connection->grpc = end;
    connection->since_ms = loop_now_ms(loop);
    set_tick(connection);
    h2o_socket_read_start(connection->socket, on_readable);
    on_output(end);
}

static void set_low_water_mark(const struct connection *connection, int bytes)
{
    setsockopt(descriptor_of(connection), SOL_SOCKET, SO_RCVLOWAT, &bytes, sizeof bytes);
}

/* HTTP/2 begins with "PRI", and no method of the gateway begins with "PR". The request is read in the same
 * pass, on which the expiry barrier relies. */
static void on_first_bytes(h2o_socket_t *socket, const char *error)
{
    struct connection *connection = socket->on_close.data;
    char first[2];
    ssize_t got = recv(descriptor_of(connection), first, sizeof first, MSG_PEEK | MSG_DONTWAIT);
    if (got < 0 && (errno == EAGAIN || errno == EINTR)) return;
    if (got == 1 && !connection->begun) {
        connection->begun = true;
        set_low_water_mark(connection, sizeof first);
        return;
    }
    if (connection->begun) set_low_water_mark(connection, 1);
    connection->begun = false;
    bool http2 = got == 2 && memcmp(first, "PR", 2) == 0;
    if (http2 && connection->plaintext_on_tls) metric_add(&connection->loop->metrics->wrong_plain, 1);
    if (got < 2 || (http2 && connection->plaintext_on_tls)) {
        close_socket(socket, error);
        return;
    }
    (http2 ? open_grpc : flight_open)(connection);
    socket->_cb.read(socket, NULL);
}

void etcd_open(struct connection *connection)
{
    h2o_socket_dont_read(connection->socket, 1);
    if (!connection->secure)
        h2o_socket_read_start(connection->socket, on_first_bytes);
    else
        (secure_is_http2(connection) ? open_grpc : flight_open)(connection);
}

/* --- timeouts and shutdown --- */

static bool is_undecided(const struct connection *connection)
{
    return connection->socket->_cb.read == on_first_bytes;
}

bool etcd_expire(struct connection *connection)
{
    struct loop *loop = connection->loop;
    struct grpc_socket *end = connection->grpc;
    if (is_undecided(connection)) {
        close_socket(connection->socket, NULL);
        return true;
    }
    if (!end) return false;
    uint64_t now_ms = loop_now_ms(loop);
    grpc_tick(end->grpc);
    if (!grpc_stream_count(end->grpc) && now_ms >= connection->since_ms + loop->api->idle_ms)
        grpc_go_away(end->grpc);
    on_output(end);
    set_tick(connection);
    return true;
}

bool etcd_is_idle(const struct connection *connection)
{
    const struct grpc_socket *end = connection->grpc;
    return end && !end->blocked && !grpc_stream_count(end->grpc);
}

bool etcd_evict(struct connection *connection)
{
    if (!connection->grpc || unread_bytes(connection)) return false;
    grpc_go_away(connection->grpc->grpc);
    flush(connection->grpc);
    return true;
}

bool etcd_shut(struct connection *connection)
{
    if (connection->grpc)
        grpc_go_away(connection->grpc->grpc);
    else if (is_undecided(connection) && !unread_bytes(connection))
        close_socket(connection->socket, NULL);
    else
        return false;
    return true;
}
