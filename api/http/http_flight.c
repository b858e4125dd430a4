/* Wraps h2o's socket callbacks to limit the memory and the time that a client can take.
 *
 * Large requests are in flight until their response is sent, and large responses until the client has read
 * them. h2o keeps any number of both in memory and does not report them. Before each read, the wrapper
 * therefore sets h2o's body limit to the free capacity, so that h2o rejects a larger request by its head.
 *
 * Only the bytes that have arrived are counted, so announcing a size reserves nothing. A request is rejected as
 * soon as its rest no longer fits. That frees its memory for the requests that are closer to completion, and
 * unfinished requests never wait for each other.
 *
 * The timeouts of connections are here too, because the clock of h2o's timers can jump.
 *
 * If a request is rejected before it has been read completely, its client is still sending. Closing the
 * connection would reset it, and the client might never see the error. So the remaining input is discarded
 * for a while first (a lingering close). */
#include "api/http/http.h"

#include <errno.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <unistd.h>

enum {
    EMPTY_LINE = 2, /* Some clients send an extra CRLF after a body. */
    READ_BYTES_MIN = 4096,
    READ_BYTES_MAX = 64 * 1024,
};

static void set_bytes_in_flight(struct connection *connection, size_t bytes)
{
    struct loop *loop = connection->loop;
    capacity_resize(loop->api->shared.capacity, loop->metrics, connection->bytes, bytes);
    connection->bytes = bytes;
}

/* The bytes that the connection already has in flight count as free. */
static size_t bytes_available(const struct connection *connection)
{
    return capacity_bytes_free(connection->loop->api->shared.capacity) +
           (connection->bytes > CAPACITY_SMALL_BYTES ? connection->bytes : 0);
}

void flight_begin(struct connection *connection)
{
    connection->begun = false;
    connection->requests++;
    connection->loop->served_others = true;
    set_bytes_in_flight(connection, connection->socket->input->size);
}

void flight_add(struct connection *connection, size_t bytes)
{
    set_bytes_in_flight(connection, connection->bytes + bytes);
}

void flight_set_unsent(struct connection *connection, size_t bytes)
{
    set_bytes_in_flight(connection, connection->socket->input->size + bytes);
}

/* Returns how many bytes of a body with a Content-Length are still to come. h2o rejects an excessive length. */
static size_t missing_bytes(const struct connection *connection)
{
    const struct framing *framing = &connection->framing;
    return framing->state == FRAMING_BODY && framing->remaining <= HTTP_ENTITY_MAX ? framing->remaining : 0;
}

/* --- lingering close --- */

static void end_lingering(struct connection *connection)
{
    h2o_socket_t *socket = connection->socket;
    h2o_socket_read_stop(socket);
    connection->write(socket, NULL); /* This closes the connection. */
}

static void on_linger_read(h2o_socket_t *socket, const char *error)
{
    enum { READS_PER_PASS = 64 };
    char discarded[64 * 1024];
    (void)error;
    for (int i = 0; i < READS_PER_PASS; i++) {
        ssize_t got = recv(h2o_socket_get_fd(socket), discarded, sizeof discarded, MSG_DONTWAIT);
        if (got > 0) continue;
        if (got == 0 || (errno != EAGAIN && errno != EINTR)) end_lingering(socket->on_close.data);
        return;
    }
}

void flight_linger(struct connection *connection, h2o_socket_cb then)
{
    connection->write = then;
    h2o_buffer_consume(&connection->socket->input, connection->socket->input->size);
    set_bytes_in_flight(connection, 0);
    shutdown(h2o_socket_get_fd(connection->socket), SHUT_WR);
    struct loop *loop = connection->loop;
    heap_set(&loop->timeouts, &connection->timeout, loop_now_ms(loop) + HTTP_LINGER_MS);
    h2o_socket_read_start(connection->socket, on_linger_read);
}

/* --- the wrappers around h2o's callbacks --- */

static void wrap_callbacks(struct connection *connection);

bool flight_is_malformed(const struct connection *connection)
{
    return framing_is_malformed(&connection->framing, connection->requests);
}

/* Sets h2o's body limit for the connection's next request. */
static void set_body_limit(const struct connection *connection)
{
    struct loop *loop = connection->loop;
    if (flight_is_malformed(connection)) {
        /* A limit of 0 makes h2o reject any chunked body. http_send.c turns its 413 into a 400. */
        loop->config.max_request_entity_size = 0;
        return;
    }
    size_t free_bytes = bytes_available(connection);
    loop->config.max_request_entity_size = free_bytes > HTTP_ENTITY_MAX        ? HTTP_ENTITY_MAX
                                           : free_bytes > CAPACITY_SMALL_BYTES ? free_bytes
                                                                               : CAPACITY_SMALL_BYTES;
}

/* After a response, h2o continues with the next request if the client has pipelined it. Otherwise h2o may
 * still be polling for a write that began outside its loop, and it would abort on that event.
 * h2o_socket_read_stop makes it update its polling. */
static void on_write(h2o_socket_t *socket, const char *error)
{
    struct connection *connection = socket->on_close.data;
    struct loop *loop = connection->loop;
    if (connection->still_sending && !error) {
        flight_linger(connection, connection->write);
        return;
    }
    set_body_limit(connection);
    loop->served = connection;
    connection->write(socket, error);
    if (!loop->served) return;
    if (!socket->_cb.write && !socket->_cb.read) h2o_socket_read_stop(socket);
    wrap_callbacks(connection);
}

/* Makes space for the part of a body that has arrived, and for at most as much again. h2o would start with small
 * steps, and round the last one up to a power of two. */
static void grow_input(const struct connection *connection)
{
    h2o_buffer_t **input = &connection->socket->input, *larger;
    size_t size = (*input)->size, missing = missing_bytes(connection);
    if (!size || !missing) return;
    size_t space = (*input)->capacity - size - (size_t)((*input)->bytes - (*input)->_buf);
    int unread = 0;
    if (space >= READ_BYTES_MIN + (missing < READ_BYTES_MAX ? missing : READ_BYTES_MAX)) return;
    ioctl(h2o_socket_get_fd(connection->socket), FIONREAD, &unread);
    size_t next = unread < READ_BYTES_MAX ? (size_t)unread : READ_BYTES_MAX, more = size + 2 * next;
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
    ssize_t got = connection->secure ? secure_read(connection, space.base, most)
                                     : read(h2o_socket_get_fd(socket), space.base, most);
    if (got == 0) return h2o_socket_error_closed;
    if (got < 0 && errno != EAGAIN && errno != EINTR) return h2o_socket_error_io;
    if (got > 0) {
        framing_scan(&connection->framing, slice_of(space.base, (size_t)got));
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
    struct loop *loop = connection->loop;
    const h2o_buffer_t *input = connection->socket->input;
    if (connection->bytes <= CAPACITY_SMALL_BYTES) return true;
    if (loop->freed_bytes >= PER_PASS) return false;
    loop->freed_bytes += input->size;
    size_t page = (size_t)sysconf(_SC_PAGESIZE), before = -(uintptr_t)input->bytes % page;
    if (input->size >= before + page)
        madvise(input->bytes + before, (input->size - before) / page * page, MADV_DONTNEED);
    return true;
}

static void on_read(h2o_socket_t *socket, const char *error);

static bool is_reading(const struct connection *connection)
{
    return connection->socket->_cb.read == on_read && !connection->socket->_cb.write;
}

static void close_unfinished(h2o_socket_t *socket, const char *error)
{
    const struct connection *connection = socket->on_close.data;
    (void)error;
    secure_skip_close_notify(connection);
    connection->loop->read(socket, h2o_socket_error_closed);
}

static bool request_fits(const struct connection *connection)
{
    size_t size = connection->socket->input->size;
    return size <= CAPACITY_SMALL_BYTES || size + missing_bytes(connection) <= bytes_available(connection);
}

/* Passes one read to h2o. Returns true if it had data, and the connection is still open and waits for more. */
static bool read_once(struct connection *connection)
{
    h2o_socket_t *socket = connection->socket;
    struct loop *loop = connection->loop;
    socket->bytes_read = 0;
    const char *error = read_input(connection);
    if (error ? !free_aborted_input(connection) : !socket->bytes_read) return false;
    if (socket->input->size && *socket->input->bytes == HTTP_TLS_BYTE)
        metric_add(&loop->metrics->wrong_tls, 1);
    if (!error && !request_fits(connection)) {
        refuse_unfinished(connection);
        flight_linger(connection, close_unfinished);
        return false;
    }
    set_body_limit(connection);
    loop->served = connection;
    loop->read(socket, error);
    if (!loop->served) return false;
    wrap_callbacks(connection);
    return !error && is_reading(connection);
}

/* One request to etcd's gateway can renew thousands of leases, so during an expiry barrier its body is read as
 * far as it has arrived. */
static void on_read(h2o_socket_t *socket, const char *error)
{
    struct connection *connection = socket->on_close.data;
    bool all = connection->etcd && dispatcher_has_barrier(&connection->loop->dispatcher);
    (void)error;
    for (size_t taken = 0; read_once(connection) && all && taken < HTTP_ENTITY_MAX;)
        taken += socket->bytes_read;
}

/* A timer that is set to an earlier time is left alone and set again when it fires. A request therefore
 * needs no timer update. */
static void set_timeout(struct connection *connection, uint64_t ms)
{
    struct loop *loop = connection->loop;
    connection->since_ms = loop_now_ms(loop);
    connection->until_ms = connection->since_ms + ms;
    if (!connection->timeout.place || connection->timeout.at_ms > connection->until_ms)
        heap_set(&loop->timeouts, &connection->timeout, connection->until_ms);
}

static void update_read_timeout(struct connection *connection)
{
    bool begun = connection->socket->input->size > EMPTY_LINE;
    if (!begun || !connection->begun)
        set_timeout(connection, begun ? HTTP_REQUEST_MS : connection->loop->api->idle_ms);
    connection->begun = begun;
}

/* The kernel disconnects a TCP client that does not read (TCP_USER_TIMEOUT), but not a client on a Unix
 * socket. */
static void check_write_timeout(struct connection *connection, uint64_t now_ms)
{
    if (!connection->local || !connection->socket->_cb.write) return;
    if (connection->until_ms > now_ms)
        heap_set(&connection->loop->timeouts, &connection->timeout, connection->until_ms);
    else
        shutdown(h2o_socket_get_fd(connection->socket), SHUT_RDWR);
}

void flight_expire(struct loop *loop)
{
    uint64_t now_ms = loop_now_ms(loop);
    for (struct timer *first; (first = heap_first(&loop->timeouts)) && first->at_ms <= now_ms;) {
        struct connection *connection = CONTAINER_OF(first, struct connection, timeout);
        heap_remove(&loop->timeouts, first);
        if (connection->socket->_cb.read == on_linger_read)
            end_lingering(connection);
        else if (secure_abort_handshake(connection) || etcd_expire(connection))
            continue;
        else if (!is_reading(connection))
            check_write_timeout(connection, now_ms); /* The read timeout restarts after the response. */
        else if (connection->until_ms > now_ms)
            heap_set(&loop->timeouts, first, connection->until_ms);
        else if (connection->begun || flight_is_idle(connection))
            connection_shut(connection);
        else { /* Unread input has arrived, but it may be a TLS record that is never completed. */
            connection->begun = true;
            set_timeout(connection, HTTP_REQUEST_MS);
        }
    }
}

void flight_evict_idle(struct loop *loop, uint64_t address)
{
    uint64_t now_ms = loop_now_ms(loop);
    struct connection *oldest = NULL;
    for (size_t i = 0; i < loop->timeouts.count; i++) {
        struct connection *connection = CONTAINER_OF(loop->timeouts.timers[i], struct connection, timeout);
        bool waits = (is_reading(connection) || etcd_is_idle(connection)) &&
                     connection->since_ms + HTTP_REQUEST_MS <= now_ms;
        if (waits && (!address || connection->client.address == address) &&
            (!oldest || connection->since_ms < oldest->since_ms))
            oldest = connection;
    }
    if (!oldest || etcd_evict(oldest) || !flight_is_idle(oldest)) return;
    loop->served = oldest;
    secure_skip_close_notify(oldest);
    loop->read(oldest->socket, h2o_socket_error_closed);
}

static void cancel_h2o_timers(struct loop *loop)
{
    h2o_linklist_t *entries = &loop->context.http1.req_timeout._entries;
    while (!h2o_linklist_is_empty(entries))
        h2o_timeout_unlink(H2O_STRUCT_FROM_MEMBER(h2o_timeout_entry_t, _link, entries->next));
}

static void wrap_callbacks(struct connection *connection)
{
    cancel_h2o_timers(connection->loop);
    h2o_socket_t *socket = connection->socket;
    if (socket->_cb.write && socket->_cb.write != on_write) {
        connection->write = socket->_cb.write;
        socket->_cb.write = on_write;
    }
    if (socket->_cb.read == connection->loop->read) socket->_cb.read = on_read;
    if (connection->local && socket->_cb.write) set_timeout(connection, HTTP_LOCAL_READER_MS);
    if (!is_reading(connection)) return;
    /* The limits on connections bound the small unfinished requests, which must not displace complete ones. */
    set_bytes_in_flight(connection, socket->input->size > CAPACITY_SMALL_BYTES ? socket->input->size : 0);
    update_read_timeout(connection);
}

bool flight_is_idle(const struct connection *connection)
{
    const h2o_socket_t *socket = connection->socket;
    char byte;
    return is_reading(connection) && socket->input->size <= EMPTY_LINE &&
           !secure_has_partial_record(connection) &&
           recv(h2o_socket_get_fd(connection->socket), &byte, 1, MSG_PEEK | MSG_DONTWAIT) < 0;
}

void flight_send(struct connection *connection, h2o_req_t *req, h2o_iovec_t *parts, size_t count,
                 h2o_send_state_t state)
{
    struct loop *loop = connection->loop;
    loop->served = connection;
    h2o_send(req, parts, count, state);
    if (loop->served) wrap_callbacks(connection);
}

void flight_expect(struct connection *connection)
{
    set_timeout(connection, HTTP_REQUEST_MS);
}

void flight_open(struct connection *connection)
{
    h2o_accept(&connection->loop->accept, connection->socket);
    connection->loop->read = connection->socket->_cb.read;
    h2o_socket_dont_read(connection->socket, 1);
    wrap_callbacks(connection);
    flight_expect(connection);
}

void flight_close(struct connection *connection)
{
    struct loop *loop = connection->loop;
    if (loop->served == connection) loop->served = NULL;
    heap_remove(&loop->timeouts, &connection->timeout);
    set_bytes_in_flight(connection, 0);
}
