/* Plugs the etcd API into the server. A client that speaks HTTP/2 is connected to grpc.h, and any other to
 * gateway_transport.h. */
#include "api/etcd/etcd_front_end.h"

#include "api/etcd/gateway_transport.h"
#include "api/etcd/grpc.h"
#include "api/etcd/kv.h"
#include "api/etcd/version.h"
#include "api/etcd/watch_frame.h"
#include "base/host_port.h"
#include "base/memory.h"

#include <errno.h>
#include <limits.h>

enum { SESSION_BYTES = 24 * 1024 }; /* the memory of an HTTP/2 session */

struct etcd_shared {
    struct buffer url;
    struct http_guest gateway;
    struct pages pages;
    struct rpc_counts counts[]; /* of each thread */
};

struct etcd_connection {
    struct http_connection http;
    struct grpc *grpc;
    bool awaits_second_byte;
};

static struct etcd_connection *etcd_of(const struct connection *connection)
{
    return CONTAINER_OF(connection, struct etcd_connection, http.connection);
}

/* --- gRPC connections --- */

static void input(struct connection *connection, struct slice bytes)
{
    grpc_input(etcd_of(connection)->grpc, bytes);
}

static bool output(struct connection *connection, struct buffer *out, size_t limit)
{
    return grpc_output(etcd_of(connection)->grpc, out, limit);
}

static bool is_idle(const struct connection *connection)
{
    return !grpc_stream_count(etcd_of(connection)->grpc);
}

static bool is_done(const struct connection *connection)
{
    return grpc_is_done(etcd_of(connection)->grpc);
}

static void tick(struct connection *connection)
{
    grpc_tick(etcd_of(connection)->grpc);
}

static void shut(struct connection *connection)
{
    grpc_go_away(etcd_of(connection)->grpc);
}

static void close_grpc(struct connection *connection)
{
    grpc_free(etcd_of(connection)->grpc);
}

static void on_output(void *context)
{
    byte_socket_has_output(context);
}

static enum resource lacking(void *context)
{
    struct connection *connection = context;
    return connection_has_room(connection) ? RESOURCE_NONE : capacity_lacking(connection->over_limit);
}

/* --- the choice of the transport --- */

/* Returns false if the connection was closed. */
static bool open_transport(struct connection *connection, bool http2)
{
    const struct etcd_shared *shared = connection->port->state;
    if (!http2) {
        http_of(connection)->guest = &shared->gateway;
        flight_open(connection);
        return true;
    }
    if (!byte_socket_open(connection)) return false;
    etcd_of(connection)->grpc =
        grpc_new(&(struct grpc_options){.host = etcd_rpcs,
                                        .origin_check = shared->gateway.origin_check,
                                        .pages = &shared->pages,
                                        .connection = &connection->client,
                                        .certificate = connection_certificate(connection),
                                        .tls = h2o_tls(connection->socket),
                                        .context = connection,
                                        .on_output = on_output,
                                        .lacking = lacking});
    return true;
}

static void set_low_water_mark(const struct connection *connection, int bytes)
{
    setsockopt(h2o_socket_get_fd(connection->socket), SOL_SOCKET, SO_RCVLOWAT, &bytes, sizeof bytes);
}

/* HTTP/2 begins with "PRI", and no method of the gateway begins with "PR". The request is read in the same
 * pass, on which the expiry barrier relies. */
static void on_first_bytes(h2o_socket_t *socket, const char *error)
{
    struct connection *connection = socket->on_close.data;
    char first[2];
    ssize_t got = recv(h2o_socket_get_fd(socket), first, sizeof first, MSG_PEEK | MSG_DONTWAIT);
    if (got < 0 && (errno == EAGAIN || errno == EINTR)) return;
    if (got == 1 && !etcd_of(connection)->awaits_second_byte) {
        etcd_of(connection)->awaits_second_byte = true;
        set_low_water_mark(connection, sizeof first);
        return;
    }
    if (etcd_of(connection)->awaits_second_byte) set_low_water_mark(connection, 1);
    if (got < 2)
        connection_close_socket(socket, error);
    else if (open_transport(connection, memcmp(first, "PR", 2) == 0))
        H2O_READER(socket)(socket, NULL);
}

static void close_undecided(struct connection *connection)
{
    connection_close_socket(connection->socket, NULL);
}

static void shut_undecided(struct connection *connection)
{
    if (!connection_unread_bytes(connection)) close_undecided(connection);
}

static void open_connection(struct connection *connection)
{
    static const struct socket_driver undecided = {.expire = close_undecided, .shut = shut_undecided};
    connection->driver = &undecided;
    h2o_socket_dont_read(connection->socket, 1);
    if (connection->secure)
        open_transport(connection, slice_is(secure_protocol(connection), "h2"));
    else
        h2o_socket_read_start(connection->socket, on_first_bytes);
}

/* --- threads --- */

static void open_thread(struct loop *loop, const struct port *port)
{
    struct etcd_shared *shared = port->state;
    etcd_rpcs = rpc_host_new(&loop->dispatcher, &shared->counts[loop - loop->api->loops]);
}

static bool begin_pass(void)
{
    return gateway_proceed() || !rpc_host_deadline_ms(etcd_rpcs);
}

static void end_pass(void)
{
    rpc_host_run(etcd_rpcs);
}

/* RPCs that have work now need no alarm, because the next pass does not wait. */
static uint64_t deadline_ms(void)
{
    uint64_t at_ms = rpc_host_deadline_ms(etcd_rpcs);
    return at_ms ? at_ms : UINT64_MAX;
}

static void certificates_expired(void)
{
    rpc_host_end_expired(etcd_rpcs);
}

static void drain(struct loop *loop)
{
    (void)loop;
    rpc_host_drain(etcd_rpcs);
}

static void close_thread(void)
{
    rpc_host_free(etcd_rpcs);
}

/* --- the port --- */

/* Clients cannot connect to a wildcard address, so the machine's name takes its place. */
static void derive_url(struct slice listen, struct buffer *url)
{
    bool secure = slice_starts_with(listen, SLICE("https://"));
    char name[HOST_NAME_MAX + 1] = "";
    if (secure) listen = slice_skip(listen, strlen("https://"));
    struct host_port address = host_port_parse(listen);
    struct slice host = address.written_host;
    if (host_is_wildcard(host))
        host = gethostname(name, sizeof name - 1) == 0 && *name ? slice_text(name) : SLICE("localhost");
    buffer_printf(url, "%s://%.*s:%.*s", secure ? "https" : "http", SLICE_ARGS(host),
                  SLICE_ARGS(address.port));
}

static void start(struct port *port, const struct api_settings *settings)
{
    const char *listens = (const char *)port->listens.data;
    struct etcd_shared *shared = memory_new(sizeof *shared + port->api->loop_count * sizeof *shared->counts);
    struct buffer addresses = {0};
    port->state = shared;
    shared->pages.api = port->api;
    const struct etcd_options *options = port->options;
    if (options && options->version) etcd_version = options->version;
    etcd_kv_set_allowance(options ? options->txn_max_mb : 0);
    if (options && options->url)
        buffer_add_text(&shared->url, options->url);
    else if (port->listen)
        derive_url(slice_text(listens), &shared->url);
    buffer_add_byte(&shared->url, 0);
    if (!port->listen) return;
    /* MemberList sends clients to the advertised URL, so the gateway accepts that host too. */
    buffer_printf(&addresses, "%s,%s%c", listens, (const char *)shared->url.data, 0);
    shared->gateway =
        (struct http_guest){origin_check_new((const char *)addresses.data, settings->node, settings->hosts),
                            gateway_find_page, gateway_serve, gateway_abandon, gateway_reply_to_problem};
    buffer_free(&addresses);
    watch_frame_add_forms();
}

static void stop(struct port *port)
{
    struct etcd_shared *shared = port->state;
    if (port->listen) origin_check_free(shared->gateway.origin_check);
    buffer_free(&shared->url);
    free(shared);
}

static void write_metrics(const struct port *port, struct buffer *out)
{
    const struct etcd_shared *shared = port->state;
    rpc_metrics_text(shared->counts, port->api->loop_count, out);
}

const char *etcd_url(const struct api *api)
{
    const struct etcd_shared *shared = server_port(api, &etcd_front_end)->state;
    return (const char *)shared->url.data;
}

const struct rpc_counts *etcd_counts(const struct api *api)
{
    const struct etcd_shared *shared = server_port(api, &etcd_front_end)->state;
    return shared->counts;
}

const struct front_end etcd_front_end = {
    .protocol = &http_protocol,
    .connection_size = sizeof(struct etcd_connection),
    .extra_bytes = SESSION_BYTES,
    .alpn = "\x02h2" HTTP_ALPN, /* A proxy that offers both may carry gRPC. */
    .start = start,
    .stop = stop,
    .write_metrics = write_metrics,
    .open_thread = open_thread,
    .begin_pass = begin_pass,
    .end_pass = end_pass,
    .deadline_ms = deadline_ms,
    .certificates_expired = certificates_expired,
    .drain = drain,
    .close_thread = close_thread,
    .port = PORT_ETCD,
    .open = open_connection,
    .input = input,
    .output = output,
    .is_idle = is_idle,
    .is_done = is_done,
    .tick = tick,
    .shut = shut,
    .close = close_grpc,
};
