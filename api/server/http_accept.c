#include "api/server/server_internal.h"

#include "api/server/connection_plan.h"
#include "api/server/crowd.h"
#include "base/memory.h"
#include "base/min_max.h"

#include <errno.h>
#include <sys/socket.h>

enum {
    ACCEPTS_PER_PASS = 256, /* each takes some 10 us, and others wait meanwhile */
    ACCEPT_AGAIN_MS = 100,  /* after the kernel had no descriptor or memory for one more */
};

static void on_accept(h2o_socket_t *socket, const char *error);

static void listen_again(struct loop *loop)
{
    if (loop->listening || loop->draining || loop->spare_count >= loop->spares_max) return;
    for (size_t i = 0; i < loop->listener_count; i++)
        h2o_socket_read_start(loop->listeners[i].socket, on_accept);
    loop->listening = true;
}

static void listen_pause(struct loop *loop)
{
    for (size_t i = 0; i < loop->listener_count; i++) h2o_socket_read_stop(loop->listeners[i].socket);
    loop->listening = false;
}

/* --- room --- */

static void count_connections(struct loop *loop)
{
    metric_set(&loop->metrics->connections, loop->connection_count);
}

static enum metrics_refusal look_for_room(const struct connection *connection)
{
    struct api *api = connection->loop->api;
    uint64_t address = connection->client.address;
    enum capacity_result answer;
    do answer = capacity_add_connection(api->shared.capacity, address, connection->own_bytes);
    while (answer != CAPACITY_AVAILABLE && optional_displace(api, answer == CAPACITY_FULL ? 0 : address));
    return answer == CAPACITY_AVAILABLE ? REFUSED_NOT
           : answer == CAPACITY_FULL    ? REFUSED_CONNECTION
                                        : REFUSED_ADDRESS;
}

bool connection_has_room(struct connection *connection)
{
    struct loop *loop = connection->loop;
    if (connection->over_limit == REFUSED_NOT) return true;
    connection->over_limit = look_for_room(connection);
    if (connection->over_limit != REFUSED_NOT) return false;
    CHAIN_REMOVE(&loop->spares, connection, link);
    CHAIN_PREPEND(&loop->connections, connection, link);
    loop->spare_count--;
    listen_again(loop);
    return true;
}

void connection_shut(struct connection *connection)
{
    connection->closing = true;
    shutdown(h2o_socket_get_fd(connection->socket), SHUT_RD);
}

/* Spare connections are for those who ask at once: the one that has been silent for longest makes way. */
static void make_way(struct loop *loop)
{
    struct connection *oldest = loop->spares.last;
    while (oldest && (oldest->in_flight || oldest->closing)) oldest = oldest->link.previous;
    if (oldest) connection_shut(oldest);
}

static void take_in(struct connection *connection)
{
    struct loop *loop = connection->loop;
    connection->over_limit = look_for_room(connection);
    if (connection->over_limit != REFUSED_NOT) {
        connections_evict_idle(loop,
                               connection->over_limit == REFUSED_ADDRESS ? connection->client.address : 0);
        connection->over_limit = look_for_room(connection);
    }
    loop->connection_count++;
    if (connection->over_limit == REFUSED_NOT) {
        CHAIN_PREPEND(&loop->connections, connection, link);
        return;
    }
    CHAIN_PREPEND(&loop->spares, connection, link);
    if (++loop->spare_count > loop->spares_max - lesser(loop->spares_max / 2, SPARES_MIN / 2)) make_way(loop);
}

/* --- connections --- */

static void on_close(void *arg)
{
    struct connection *connection = arg;
    struct loop *loop = connection->loop;
    connection_set_optional(connection, false);
    DRIVE(connection, closed);
    secure_close(connection);
    heap_remove(&loop->timeouts, &connection->timeout);
    connection_set_bytes(connection, 0);
    CHAIN_REMOVE(connection->over_limit == REFUSED_NOT ? &loop->connections : &loop->spares, connection,
                 link);
    client_connection_close(&connection->client);
    loop->connection_count--;
    if (connection->over_limit == REFUSED_NOT)
        capacity_remove_connection(loop->api->shared.capacity, connection->client.address,
                                   connection->own_bytes);
    else
        loop->spare_count--;
    crowd_remove(connection);
    free(connection);
    count_connections(loop);
    listen_again(loop);
}

static uint64_t address_of(h2o_socket_t *socket)
{
    struct sockaddr_storage address = {0};
    h2o_socket_getpeername(socket, (struct sockaddr *)&address);
    return capacity_address((struct sockaddr *)&address);
}

static void open_connection(const struct listener *listener, h2o_socket_t *socket)
{
    struct loop *loop = listener->loop;
    const struct front_end *front_end = listener->port->front_end;
    struct connection *connection = memory_new(front_end->connection_size);
    connection->loop = loop;
    connection->local = listener->local;
    connection->port = listener->port;
    connection->socket = socket;
    connection->own_bytes = CONNECTION_BYTES + front_end->extra_bytes;
    if (listener->secure) connection->own_bytes += CONNECTION_TLS_BYTES;
    client_connection_open(&connection->client, &loop->dispatcher, front_end->protocol, address_of(socket));
    connection->client.entrance = (struct entrance){front_end->port, .is_anonymous = !listener->local};
    take_in(connection);
    crowd_add(connection, listener->secure);
    count_connections(loop);
    metric_add(&loop->metrics->accepted, 1);
    socket->on_close.cb = on_close;
    socket->on_close.data = connection;
    connection_set_timeout(connection, CONNECTION_REQUEST_MS);
    if (listener->secure)
        secure_open(connection);
    else
        connection_begin(connection);
}

/* An accept that fails for want of descriptors would spin: the listener stays readable. */
static void pause_on_shortage(struct loop *loop)
{
    if (errno != EMFILE && errno != ENFILE && errno != ENOBUFS && errno != ENOMEM) return;
    listen_pause(loop);
    loop->accept_again_ms = loop_now_ms(loop) + ACCEPT_AGAIN_MS;
}

/* A barrier promises that all that came before it was read: then the whole backlog is taken. */
static void on_accept(h2o_socket_t *socket, const char *error)
{
    const struct listener *listener = socket->data;
    struct loop *loop = listener->loop;
    if (error) return;
    bool all = dispatcher_has_barrier(&loop->dispatcher) || loop->draining;
    for (size_t i = 0; (all || i < ACCEPTS_PER_PASS) && loop->spare_count < loop->spares_max; i++) {
        h2o_socket_t *accepted = h2o_evloop_socket_accept(socket);
        if (!accepted) {
            pause_on_shortage(loop);
            return;
        }
        open_connection(listener, accepted);
    }
    if (loop->spare_count >= loop->spares_max) listen_pause(loop);
}

void accept_start(struct loop *loop)
{
    for (size_t i = 0; i < loop->listener_count; i++) {
        struct listener *listener = &loop->listeners[i];
        if (listener->socket) continue;
        listener->socket = h2o_evloop_socket_create(loop->evloop, listener->fd, H2O_SOCKET_FLAG_DONT_READ);
        listener->socket->data = listener;
    }
    listen_again(loop);
}

void accept_stop(struct loop *loop)
{
    loop->draining = true;
    for (size_t i = 0; i < loop->listener_count; i++) {
        on_accept(loop->listeners[i].socket, NULL);
        h2o_socket_close(loop->listeners[i].socket);
    }
    loop->listener_count = 0;
    loop->listening = false;
}

static void shut_idle(const struct connection_chain *connections)
{
    CHAIN_EACH (connection, connections, link)
        if (!secure_abort_handshake(connection)) DRIVE(connection, shut);
}

static void shut_all(const struct connection_chain *connections)
{
    CHAIN_EACH (connection, connections, link) shutdown(h2o_socket_get_fd(connection->socket), SHUT_RDWR);
}

void connections_shut_idle(struct loop *loop)
{
    shut_idle(&loop->connections);
    shut_idle(&loop->spares);
}

void connections_shut(struct loop *loop)
{
    shut_all(&loop->connections);
    shut_all(&loop->spares);
}
