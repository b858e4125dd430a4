/* What every connection has, whichever front end serves it: an address, bytes in flight, a timeout and an end. */
#include "api/server/server_internal.h"

#include "api/call/boottime.h"
#include <errno.h>
#include <netdb.h>
#include <sys/ioctl.h>

enum { LINGER_MS = 5 * 1000 }; /* for a rejected client to stop sending */

void connection_begin(struct connection *connection)
{
    const struct front_end *front_end = connection->port->front_end;
    if (front_end->open)
        front_end->open(connection);
    else
        byte_socket_open(connection);
}

/* On a Unix socket the kernel reports the client's user ID. */
static struct slice local_address(const struct connection *connection, struct arena *arena)
{
    struct ucred user;
    socklen_t size = sizeof user;
    if (getsockopt(h2o_socket_get_fd(connection->socket), SOL_SOCKET, SO_PEERCRED, &user, &size))
        return SLICE("unix");
    return arena_printf(arena, "unix:uid=%u", user.uid);
}

struct slice connection_address(const struct client_connection *client, struct arena *arena)
{
    const struct connection *connection = CONTAINER_OF(client, struct connection, client);
    struct sockaddr_storage address;
    char host[80]; /* A link-local address also contains the name of its interface. */
    if (connection->local) return local_address(connection, arena);
    socklen_t size = h2o_socket_getpeername(connection->socket, (struct sockaddr *)&address);
    if (getnameinfo((struct sockaddr *)&address, size, host, sizeof host, NULL, 0, NI_NUMERICHOST))
        return (struct slice){0};
    bool mapped_ipv4 = strncmp(host, "::ffff:", 7) == 0;
    return arena_printf(arena, "%s", host + (mapped_ipv4 ? 7 : 0));
}

size_t connection_unread_bytes(const struct connection *connection)
{
    int size = 0;
    return ioctl(h2o_socket_get_fd(connection->socket), FIONREAD, &size) == 0 ? (size_t)size : 0;
}

bool connection_may_read_bulk(struct connection *connection)
{
    return bulk_reads_admit(&connection->loop->bulk_reads, &connection->bulk_round, boottime_ms());
}

void connection_set_bytes(struct connection *connection, size_t bytes)
{
    struct loop *loop = connection->loop;
    pool_resize(loop->api->shared.pool, loop->metrics, connection->bytes, bytes);
    connection->bytes = bytes;
    if (connection->reader.bytes)
        pool_set_unread(&loop->dispatcher.readers, &connection->reader, bytes > POOL_SMALL_BYTES ? bytes : 0);
}

/* --- closing --- */

void connection_close_socket(h2o_socket_t *socket, const char *error)
{
    (void)error;
    secure_skip_close_notify(socket->on_close.data);
    h2o_socket_close(socket);
}

static void end_lingering(struct connection *connection)
{
    h2o_socket_t *socket = connection->socket;
    h2o_socket_cb then = connection->after_linger;
    connection->after_linger = NULL;
    h2o_socket_read_stop(socket);
    then(socket, NULL); /* This closes the connection. */
}

static void on_linger_read(h2o_socket_t *socket, const char *error)
{
    enum { READS_PER_PASS = 64 };
    char discarded[64 * 1024];
    (void)error;
    if (!connection_may_read_bulk(socket->on_close.data)) return;
    for (int i = 0; i < READS_PER_PASS; i++) {
        /* With MSG_TRUNC, TCP drops the bytes without copying them. */
        ssize_t got = recv(h2o_socket_get_fd(socket), discarded, sizeof discarded, MSG_DONTWAIT | MSG_TRUNC);
        if (got > 0) continue;
        if (got == 0 || (errno != EAGAIN && errno != EINTR)) end_lingering(socket->on_close.data);
        return;
    }
}

void connection_linger(struct connection *connection, h2o_socket_cb then)
{
    connection->after_linger = then;
    h2o_buffer_consume(&connection->socket->input, connection->socket->input->size);
    connection_set_bytes(connection, 0);
    shutdown(h2o_socket_get_fd(connection->socket), SHUT_WR);
    struct loop *loop = connection->loop;
    heap_set(&loop->timeouts, &connection->timeout, loop_now_ms(loop) + LINGER_MS);
    h2o_socket_read_start(connection->socket, on_linger_read);
}

/* --- timeouts --- */

/* A timer that is set to an earlier time is left alone and set again when it fires. A request therefore
 * needs no timer update. */
void connection_set_timeout(struct connection *connection, uint64_t ms)
{
    struct loop *loop = connection->loop;
    connection->since_ms = loop_now_ms(loop);
    connection->until_ms = connection->since_ms + ms;
    if (!connection->timeout.place || connection->timeout.at_ms > connection->until_ms)
        heap_set(&loop->timeouts, &connection->timeout, connection->until_ms);
}

void connections_expire(struct loop *loop)
{
    uint64_t now_ms = loop_now_ms(loop);
    for (struct timer *first; (first = heap_first(&loop->timeouts)) && first->at_ms <= now_ms;) {
        struct connection *connection = CONTAINER_OF(first, struct connection, timeout);
        heap_remove(&loop->timeouts, first);
        if (connection->after_linger)
            end_lingering(connection);
        else if (!secure_abort_handshake(connection))
            DRIVE(connection, expire);
    }
}

/* A full node does this for each new connection, so the search is bounded. */
void connections_evict_idle(struct loop *loop, uint64_t address)
{
    enum { SEARCHED_MAX = 4096 };
    uint64_t now_ms = loop_now_ms(loop);
    struct connection *oldest = NULL;
    for (size_t searched = 0; searched < loop->timeouts.count && searched < SEARCHED_MAX; searched++) {
        if (++loop->eviction_cursor >= loop->timeouts.count) loop->eviction_cursor = 0;
        struct connection *connection =
            CONTAINER_OF(loop->timeouts.timers[loop->eviction_cursor], struct connection, timeout);
        const struct socket_driver *driver = connection->driver;
        bool waits = driver && driver->awaits_request && driver->awaits_request(connection) &&
                     connection->since_ms + CONNECTION_REQUEST_MS <= now_ms;
        if (waits && (!address || connection->client.address == address) &&
            (!oldest || connection->since_ms < oldest->since_ms))
            oldest = connection;
    }
    if (oldest) DRIVE(oldest, evict);
}
