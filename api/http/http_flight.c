/* Wraps h2o's socket callbacks to limit the memory and the time that a client can take.
 *
 * Large requests are in flight until their response is sent, and large responses until the client has read
 * them. h2o keeps any number of both in memory and does not report them. Before each read, the wrapper
 * therefore lowers h2o's body limit if the request does not fit, so that h2o rejects it by its head.
 *
 * Only the bytes that have arrived are counted, so announcing a size reserves nothing. A request is rejected as
 * soon as its rest no longer fits. That frees its memory for the requests that are closer to completion, and
 * unfinished requests never wait for each other.
 *
 * The server's timeouts replace those of h2o, because the clock of h2o's timers can jump.
 *
 * If a request is rejected before it has been read completely, its client is still sending. Its connection
 * therefore ends with connection_linger. */
#include "api/http/http.h"

#include "base/resource.h"

#include <errno.h>
#include <netinet/tcp.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <unistd.h>

enum {
    EMPTY_LINE = 2, /* Some clients send an extra CRLF after a body. */
    READ_BYTES_MIN = 4096,
    READ_BYTES_MAX = 64 * 1024,
};

void flight_begin(struct connection *connection)
{
    http_of(connection)->begun = false;
    http_of(connection)->requests++;
    connection->loop->served_others = true;
    connection_set_bytes(connection, connection->socket->input->size);
}

static void evict_reader(struct pool_reader *reader)
{
    struct connection *connection = CONTAINER_OF(reader, struct connection, reader);
    struct request *request = &http_of(connection)->request;
    resource_count_rejection(RESOURCE_BYTES_IN_FLIGHT);
    shutdown(h2o_socket_get_fd(connection->socket), SHUT_RDWR);
    if (request->batch) batch_abandon(request);
}

static void count_response(struct connection *connection, size_t total)
{
    connection_set_bytes(connection, total);
    if (total <= POOL_SMALL_BYTES) return;
    connection->reader.evict = evict_reader;
    pool_set_unread(&connection->loop->dispatcher.readers, &connection->reader, total);
}

void flight_add(struct connection *connection, size_t bytes)
{
    count_response(connection, connection->bytes + bytes);
}

void flight_set_unsent(struct connection *connection, size_t bytes)
{
    count_response(connection, connection->socket->input->size + bytes);
}

/* Returns how many bytes of a body with a Content-Length are still to come. h2o rejects an excessive length. */
static size_t missing_bytes(const struct connection *connection)
{
    const struct framing *framing = &http_of(connection)->framing;
    return framing->state == FRAMING_BODY && framing->remaining <= HTTP_ENTITY_MAX ? framing->remaining : 0;
}

static bool request_fits(const struct connection *connection)
{
    size_t total = connection->socket->input->size + missing_bytes(connection);
    size_t own = connection->bytes > POOL_SMALL_BYTES ? connection->bytes : 0;
    return total <= own ||
           pool_admits_more(connection->loop->api->shared.pool, POOL_REQUEST, total - own, own, 0);
}

/* --- the wrappers around h2o's callbacks --- */

static void wrap_callbacks(struct connection *connection);

bool flight_is_malformed(const struct connection *connection)
{
    return framing_is_malformed(&http_of(connection)->framing, http_of(connection)->requests);
}

/* Sets h2o's body limit for the connection's next request. */
static void set_body_limit(const struct connection *connection)
{
    if (flight_is_malformed(connection)) {
        /* A limit of 0 makes h2o reject any chunked body. http_send.c turns its 413 into a 400. */
        http_thread.config.max_request_entity_size = 0;
        return;
    }
    http_thread.config.max_request_entity_size =
        request_fits(connection) ? HTTP_ENTITY_MAX : POOL_SMALL_BYTES;
}

/* After a response, h2o continues with the next request if the client has pipelined it. Otherwise h2o may
 * still be polling for a write that began outside its loop, and it would abort on that event.
 * h2o_socket_read_stop makes it update its polling. */
static void on_write(h2o_socket_t *socket, const char *error)
{
    struct connection *connection = socket->on_close.data;
    if (http_of(connection)->still_sending && !error) {
        connection_linger(connection, http_of(connection)->write);
        return;
    }
    set_body_limit(connection);
    http_thread.served = connection;
    http_of(connection)->write(socket, error);
    if (!http_thread.served) return;
    if (!H2O_WRITER(socket) && !H2O_READER(socket)) h2o_socket_read_stop(socket);
    wrap_callbacks(connection);
}

/* Makes space for the part of a body that has arrived, and for at most as much again. h2o would start with small
 * steps, and round the last one up to a power of two. */
static void grow_input(const struct connection *connection)
{
    h2o_buffer_t **input = &connection->socket->input, *larger;
    size_t size = (*input)->size, missing = missing_bytes(connection);
    if (!size || !missing) return;
    size_t space = h2o_buffer_space(*input);
    if (space >= READ_BYTES_MIN + (missing < READ_BYTES_MAX ? missing : READ_BYTES_MAX)) return;
    size_t unread = connection_unread_bytes(connection);
    size_t next = unread < READ_BYTES_MAX ? unread : READ_BYTES_MAX, more = size + 2 * next;
    if (space >= READ_BYTES_MIN + next) return;
    h2o_buffer_init(&larger, &h2o_socket_buffer_prototype);
    h2o_iovec_t start =
        h2o_buffer_reserve(&larger, size + (more < missing ? more : missing) + READ_BYTES_MIN);
    memcpy(start.base, (*input)->bytes, size);
    larger->size = size;
    h2o_buffer_dispose(input);
    *input = larger;
}

/* Reads from the socket in place of h2o. h2o would keep reading as long as there is data, while other
 * clients wait, and it would copy its buffer each time that it fills up. */
static const char *read_input(struct connection *connection)
{
    h2o_socket_t *socket = connection->socket;
    grow_input(connection);
    h2o_iovec_t space = h2o_buffer_reserve(&socket->input, READ_BYTES_MIN);
    if (!space.base) return h2o_socket_error_out_of_memory;
    size_t most = space.len < READ_BYTES_MAX ? space.len : READ_BYTES_MAX;
    ssize_t got = connection_read(connection, space.base, most);
    if (got == 0) return h2o_socket_error_closed;
    if (got < 0 && errno != EAGAIN && errno != EINTR) return h2o_socket_error_io;
    if (got > 0) {
        framing_scan(&http_of(connection)->framing, slice_of(space.base, (size_t)got));
        socket->bytes_read += (size_t)got;
        socket->input->size += (size_t)got;
    }
    return secure_has_more(connection) ? read_input(connection) : NULL;
}

/* Frees the input of a client that has disconnected during a large request. Returns false if that must
 * wait for a later pass, in which the socket is still readable.
 *
 * The pages are returned to the system here, because the allocator would return them all in one step and
 * block every thread. One megabyte takes 0.3 ms, so each pass frees only a limited amount. */
static bool free_aborted_input(const struct connection *connection)
{
    enum { PER_PASS = 8 * 1024 * 1024 };
    const h2o_buffer_t *input = connection->socket->input;
    if (connection->bytes <= POOL_SMALL_BYTES) return true;
    if (http_thread.freed_bytes >= PER_PASS) return false;
    http_thread.freed_bytes += input->size;
    size_t page = (size_t)sysconf(_SC_PAGESIZE), before = -(uintptr_t)input->bytes % page;
    if (input->size >= before + page)
        madvise(input->bytes + before, (input->size - before) / page * page, MADV_DONTNEED);
    return true;
}

static void on_read(h2o_socket_t *socket, const char *error);

static bool is_reading(const struct connection *connection)
{
    return H2O_READER(connection->socket) == on_read && !H2O_WRITER(connection->socket);
}

static void close_unfinished(h2o_socket_t *socket, const char *error)
{
    const struct connection *connection = socket->on_close.data;
    (void)error;
    secure_skip_close_notify(connection);
    http_thread.read(socket, h2o_socket_error_closed);
}

/* Passes one read to h2o. Returns true if it had data, and the connection is still open and waits for more. */
static bool read_once(struct connection *connection)
{
    h2o_socket_t *socket = connection->socket;
    struct loop *loop = connection->loop;
    socket->bytes_read = 0;
    const char *error = read_input(connection);
    if (error ? !free_aborted_input(connection) : !socket->bytes_read) return false;
    if (socket->input->size && *socket->input->bytes == SECURE_FIRST_BYTE)
        metric_add(&loop->metrics->wrong_tls, 1);
    if (!error && socket->input->size > POOL_SMALL_BYTES && !request_fits(connection)) {
        refuse_unfinished(connection);
        connection_linger(connection, close_unfinished);
        return false;
    }
    set_body_limit(connection);
    http_thread.served = connection;
    http_thread.read(socket, error);
    if (!http_thread.served) return false;
    wrap_callbacks(connection);
    return !error && is_reading(connection);
}

/* One request to a guest can renew thousands of leases, so during an expiry barrier its body is read as
 * far as it has arrived. */
static void on_read(h2o_socket_t *socket, const char *error)
{
    struct connection *connection = socket->on_close.data;
    bool barrier = dispatcher_has_barrier(&connection->loop->dispatcher);
    bool all = barrier && http_of(connection)->guest;
    (void)error;
    if (!barrier && socket->input->size > POOL_SMALL_BYTES && !connection_may_read_bulk(connection)) return;
    for (size_t taken = 0; read_once(connection) && all && taken < HTTP_ENTITY_MAX;)
        taken += socket->bytes_read;
}

static void update_read_timeout(struct connection *connection)
{
    bool begun = connection->socket->input->size > EMPTY_LINE;
    if (!begun || !http_of(connection)->begun)
        connection_set_timeout(connection, begun ? CONNECTION_REQUEST_MS : connection->loop->api->idle_ms);
    http_of(connection)->begun = begun;
}

static void wrap_callbacks(struct connection *connection)
{
    h2o_cancel_timers(&http_thread.context.http1.req_timeout);
    h2o_socket_t *socket = connection->socket;
    if (H2O_WRITER(socket) && H2O_WRITER(socket) != on_write) {
        http_of(connection)->write = H2O_WRITER(socket);
        H2O_WRITER(socket) = on_write;
    }
    if (H2O_READER(socket) == http_thread.read) H2O_READER(socket) = on_read;
    if (connection->local && H2O_WRITER(socket)) connection_set_timeout(connection, HTTP_LOCAL_READER_MS);
    if (!is_reading(connection)) return;
    /* The limits on connections bound the small unfinished requests, which must not displace complete ones. */
    connection_set_bytes(connection, socket->input->size > POOL_SMALL_BYTES ? socket->input->size : 0);
    update_read_timeout(connection);
}

void flight_send(struct connection *connection, h2o_req_t *req, h2o_iovec_t *parts, size_t count,
                 h2o_send_state_t state)
{
    http_thread.served = connection;
    (connection->secure ? records_send : h2o_send)(req, parts, count, state);
    if (http_thread.served) wrap_callbacks(connection);
}

/* --- the socket driver --- */

/* Returns true if the connection waits for a request of which nothing has arrived. */
static bool is_idle(const struct connection *connection)
{
    const h2o_socket_t *socket = connection->socket;
    char byte;
    return is_reading(connection) && socket->input->size <= EMPTY_LINE &&
           !secure_has_partial_record(connection) &&
           recv(h2o_socket_get_fd(connection->socket), &byte, 1, MSG_PEEK | MSG_DONTWAIT) < 0;
}

void flight_set_reader_timeout(h2o_req_t *req, unsigned ms)
{
    setsockopt(h2o_socket_get_fd(connection_of(req)->socket), IPPROTO_TCP, TCP_USER_TIMEOUT, &ms, sizeof ms);
    req->http1_is_persistent = 0;
}

/* The kernel disconnects a TCP client that does not read (TCP_USER_TIMEOUT), but not a client on a Unix
 * socket. */
static void check_write_timeout(struct connection *connection, uint64_t now_ms)
{
    if (!connection->local || !H2O_WRITER(connection->socket)) return;
    if (connection->until_ms > now_ms)
        heap_set(&connection->loop->timeouts, &connection->timeout, connection->until_ms);
    else
        shutdown(h2o_socket_get_fd(connection->socket), SHUT_RDWR);
}

static void on_timeout(struct connection *connection)
{
    uint64_t now_ms = loop_now_ms(connection->loop);
    if (!is_reading(connection))
        check_write_timeout(connection, now_ms); /* The read timeout restarts after the response. */
    else if (connection->until_ms > now_ms)
        heap_set(&connection->loop->timeouts, &connection->timeout, connection->until_ms);
    else if (http_of(connection)->begun || is_idle(connection))
        connection_shut(connection);
    else { /* Unread input has arrived, but it may be a TLS record that is never completed. */
        http_of(connection)->begun = true;
        connection_set_timeout(connection, CONNECTION_REQUEST_MS);
    }
}

static void evict(struct connection *connection)
{
    if (is_idle(connection)) close_unfinished(connection->socket, NULL);
}

static void shut_if_idle(struct connection *connection)
{
    if (!connection->closing && is_idle(connection)) connection_shut(connection);
}

static void on_certificate_expired(struct connection *connection)
{
    struct request *request = &http_of(connection)->request;
    if (request->guest || request->exchange.call || request->exchange.stream) {
        request->req->http1_is_persistent = 0;
        if (!request->guest) call_end_for_certificate(&request->exchange);
    } else {
        shut_if_idle(connection);
    }
}

static void on_closed(struct connection *connection)
{
    if (http_thread.served == connection) http_thread.served = NULL;
}

void flight_open(struct connection *connection)
{
    static const struct socket_driver driver = {
        on_timeout, is_reading, evict, shut_if_idle, on_certificate_expired, on_closed};
    connection->driver = &driver;
    h2o_accept(&http_thread.accept, connection->socket);
    http_thread.read = H2O_READER(connection->socket);
    h2o_socket_dont_read(connection->socket, 1);
    wrap_callbacks(connection);
    connection_set_timeout(connection, CONNECTION_REQUEST_MS);
}
