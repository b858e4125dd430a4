/* The internals of the HTTP server, which only the http*.c files include. README.md lists those files. Each
 * API thread creates and runs one `struct loop`.
 *
 * Invariants:
 * 1. Only a loop's own thread touches it, except for its metrics and the inbox of its dispatcher.
 * 2. A connection has at most one request at a time. h2o disposes of a request before it passes on the next
 *    one or closes the connection.
 * 3. A connection is in loop->connections, or in loop->spares while it exceeds a connection limit. */
#ifndef COORDD_API_HTTP_HTTP_H
#define COORDD_API_HTTP_HTTP_H

#include <h2o.h>
#include <h2o/http1.h>
#include <sys/queue.h>
#include <sys/un.h>

#include "api/api.h"
#include "api/call/body.h"
#include "api/call/call.h"
#include "api/etcd/rpc.h"
#include "api/http/framing.h"
#include "api/http/origin_check.h"
#include "api/http/pages.h"
#include "api/openapi/openapi.h"

_Static_assert(H2O_USE_LIBUV == 0, "libh2o-evloop has the layouts of its own event loop");
_Static_assert(sizeof(h2o_timeout_t) == 48 && sizeof(h2o_context_t) == 864, "headers and library disagree");

enum {
    HTTP_REQUEST_MS = 10 * 1000, /* for a request to arrive completely, and for the first one to begin */
    HTTP_IDLE_MS = 75 * 1000,    /* the default time for the next request to begin */
    HTTP_READER_MS = 10 * 1000,  /* A TCP client that reads nothing for this long is disconnected. */
    HTTP_LOCAL_READER_MS = 5 * 60 * 1000, /* the time for one write to a Unix socket */
    HTTP_LINGER_MS = 5 * 1000,            /* for a rejected client to stop sending */
    HTTP_ENTITY_MAX = 2 * BODY_MAX,       /* Larger bodies are rejected without being read. */
    HTTP_BYTES_MAX = 64 * 1024 * 1024,    /* the default limit on bytes in flight */
    /* The memory of a connection, and what TLS and a session of HTTP/2 add to it. */
    HTTP_CONNECTION_BYTES = 8 * 1024,
    HTTP_TLS_BYTES = 20 * 1024,
    HTTP_GRPC_BYTES = 24 * 1024,
    HTTP_LISTENERS_MAX = API_LISTENERS_MAX,
    HTTP_OFFENDERS = 64,  /* addresses with failed handshakes that each thread remembers */
    HTTP_TLS_BYTE = 22,   /* the first byte of a TLS handshake */
    HTTP_SPARES_MAX = 64, /* connections above the limits, over all threads */
};

struct listener {
    struct loop *loop;
    int fd;
    h2o_socket_t *socket;
    bool local;  /* a Unix socket */
    bool secure; /* TLS */
    bool etcd;   /* It serves the etcd API instead of /v1. */
};

/* An address from which a TLS handshake has failed recently. */
struct offender {
    uint64_t address, until_ms;
};

struct loop {
    struct dispatcher dispatcher;
    struct api *api;
    struct metrics *metrics;
    pthread_t thread;
    struct listener listeners[HTTP_LISTENERS_MAX];
    size_t listener_count;
    bool listening, draining;
    uint64_t accept_again_ms; /* when to resume accepting after the kernel ran out of descriptors; 0: never */

    h2o_evloop_t *evloop;
    h2o_globalconf_t config; /* a copy of api->config whose body limit follows the free capacity */
    h2o_context_t context;
    h2o_accept_ctx_t accept;
    h2o_socket_t *wake, *alarm, *hangups;
    int timer_fd, hangup_epoll;
    uint64_t alarm_ms; /* the time to which timer_fd is set; 0: it is not set */

    struct connection *connections;
    size_t connection_count;   /* including the spares */
    struct connection *spares; /* newest first */
    size_t spare_count, spares_max;
    h2o_socket_cb read;         /* h2o's read callback, which http_flight.c wraps */
    struct connection *served;  /* the connection that h2o is handling; NULL once h2o has closed it */
    struct heap timeouts;       /* the read, write and linger timeouts of the connections */
    struct heap backup_pauses;  /* backups that pause before their next piece */
    struct heap delayed_errors; /* delayed error responses */
    LIST_HEAD(, gateway_request) gateway_requests; /* those that have work for gateway_proceed */
    size_t freed_bytes;   /* bytes of aborted large requests that were freed in this pass */
    size_t metrics_bytes; /* bytes of metrics that were generated in this pass */

    struct rpc_host *rpcs;                 /* NULL without an etcd port */
    LIST_HEAD(, grpc_socket) grpc_writers; /* gRPC connections that may have output */

    struct heap handshakes;       /* TLS handshakes that are ready for their next step */
    uint64_t handshakes_ns;       /* No handshake step runs before this time... */
    uint64_t handshakes_yield_ns; /* ...or before this one if `served_others` is set. */
    bool served_others;           /* A request was served since the last handshake step. */
    int failing;                  /* a moving average of the share of failed handshakes, in 1024ths */
    uint64_t failed_ms;           /* when the last handshake failed */
    struct offender offenders[HTTP_OFFENDERS];
    struct heap certificates; /* the next checks of client certificates */

    uint64_t view_version;     /* the version of the node's view from which the next two were formatted */
    char leader[64], term[24]; /* the values of Coord-Leader and Coord-Term */
    size_t leader_size, term_size;
    struct reply reply;    /* the response between encode_response and send_response */
    struct buffer scratch; /* the body that is being built */
};

/* The current request of a connection. */
struct request {
    struct exchange exchange;
    struct connection *connection;
    h2o_req_t *req;
    const struct route *route;
    enum reply_form form;
    struct mcp_request *mcp;         /* Set for a message to /mcp; stored in the pool of `req`. */
    struct gateway_request *gateway; /* Set for an RPC on the etcd port; stored in the pool of `req`. */
    bool polled;                     /* h2o polls the socket to detect a disconnect. */
    bool watched;                    /* The socket is in loop->hangup_epoll. */
    h2o_generator_t generator;       /* of a stream, set when its head is sent */
    struct slice warning;            /* for the head of a stream; stored in the pool of `req` */
};

struct connection {
    struct client_connection client;
    struct request request;
    struct loop *loop;
    h2o_socket_t *socket;
    struct secure *secure;    /* NULL without TLS */
    struct grpc_socket *grpc; /* Set for HTTP/2 on the etcd port, which h2o does not handle. */
    struct connection *next, **place;
    enum metrics_refusal over_limit; /* the limit that makes this a spare connection, or REFUSED_NOT */
    bool in_flight;                  /* The request has a call with the node or an open stream. */
    bool local;                      /* The client connected over a Unix socket. */
    bool etcd;                       /* The client connected to the etcd port. */
    bool plaintext_on_tls;           /* The client speaks plain HTTP on a TLS port. */
    bool closing;                    /* The read side was shut down so that h2o closes the connection. */
    bool still_sending;              /* The request was rejected while the client was still sending it. */
    bool splits_segments;            /* The client sends the head and the body in separate segments. */
    bool begun;                      /* Part of the next request has arrived. */
    size_t own_bytes;                /* the memory that it needs without a request */
    size_t bytes;                    /* the request and the response, as reported to capacity_resize */
    h2o_socket_cb write;             /* h2o's write callback, which http_flight.c wraps */
    uint64_t since_ms, until_ms;     /* the start and the end of the current timeout */
    struct timer timeout;            /* fires at until_ms or earlier */
    struct framing framing; /* It may be several requests ahead of h2o, if the client pipelines them. */
    uint64_t requests;      /* The number of requests that h2o has passed to us. */

    uint64_t certificate_ends_ms; /* when the client's certificate expires, in Unix time */
    struct timer certificate_check;
};

/* The file of a Unix socket. It is removed at shutdown unless another process has replaced it. */
struct socket_file {
    struct sockaddr_un address;
    dev_t device;
    ino_t inode;
};

struct api {
    struct dispatcher_shared shared;
    pthread_mutex_t tls_mutex;
    SSL_CTX *tls;                         /* NULL without TLS */
    char tls_failure[120];                /* why the last handshake failed */
    unsigned port;                        /* the first TCP port, or 0 if there are only Unix sockets */
    struct buffer listens;                /* the listen addresses with their actual ports */
    struct buffer etcd_listens, etcd_url; /* the same for the etcd port, and its URL for clients */
    struct socket_file files[HTTP_LISTENERS_MAX];
    size_t file_count;
    char *node;
    size_t node_size;
    struct origin_check *origin_check, *etcd_origin_check;
    struct routes *routes;
    struct buffer openapi;
    struct pages pages;
    struct metrics **metrics;
    h2o_globalconf_t config;
    h2o_hostconf_t *host;
    size_t connections_max, address_max;
    uint64_t idle_ms;
    struct loop *loops;
    unsigned loop_count;
    pthread_barrier_t started;
    _Atomic uint64_t stop_ms; /* the CLOCK_BOOTTIME by which connections must be closed; 0 while running */
};

static inline struct connection *connection_of(h2o_req_t *req)
{
    return req->conn->callbacks->get_socket(req->conn)->on_close.data;
}

static inline struct request *request_of(struct exchange *exchange)
{
    return CONTAINER_OF(exchange, struct request, exchange);
}

static inline struct slice slice_of_iovec(h2o_iovec_t iovec)
{
    return slice_of(iovec.base, iovec.len);
}

/* --- http.c --- */

static inline uint64_t loop_now_ms(struct loop *loop)
{
    return dispatcher_now_ms(&loop->dispatcher);
}
/* Returns the node's view, and updates loop->leader and loop->term from it. */
const struct node_view *loop_view(struct loop *loop);

/* --- http_listen.c --- */

bool listen_all(struct api *api, const struct api_settings *settings, char *error, size_t error_size);
/* Removes the files of the Unix sockets. */
void listen_remove_files(struct api *api);

/* --- http_secure.c --- */

/* Starts TLS on a new connection, and calls connection_begin when the handshake has succeeded. */
void secure_open(struct connection *connection);
void secure_close(struct connection *connection);
/* Closes the connection and returns true if its handshake is unfinished. */
bool secure_abort_handshake(const struct connection *connection);
/* Runs at most one handshake step. */
void secure_proceed(struct loop *loop);
/* Shortens the poll timeout while handshakes are ready. */
int32_t secure_wait_ms(const struct loop *loop, int32_t wait_ms);
/* Works like read(). If a TLS record does not fit into `space`, secure_has_more is true afterwards. */
ssize_t secure_read(const struct connection *connection, void *space, size_t size);
bool secure_has_more(const struct connection *connection);
/* Returns true if OpenSSL has buffered part of a record. */
bool secure_has_partial_record(const struct connection *connection);
/* Returns true if the client's next record is an alert, such as close_notify. */
bool secure_peek_alert(const struct connection *connection);
/* Writes directly to the socket. h2o must have no write in flight. */
void secure_write(const struct connection *connection, const char *text, size_t size);
/* Works like send(), for a connection on which h2o never writes. After EAGAIN, pass the same bytes again. */
ssize_t secure_send(const struct connection *connection, struct slice bytes);
/* Returns true if the handshake has selected HTTP/2. */
bool secure_is_http2(const struct connection *connection);
/* Makes the next close skip close_notify, which would take another pass. */
void secure_skip_close_notify(const struct connection *connection);
/* Returns the name in the client's verified certificate, or NULL. It lives as long as the connection. */
const char *connection_certificate(const struct connection *connection);

/* --- http_secure_expiry.c --- */

/* Call this after a handshake in which the client has presented a certificate. */
void secure_watch_expiry(struct connection *connection, const SSL *tls);
/* Ends the connections whose client certificates have expired. */
void secure_expire(struct loop *loop);

/* --- http_accept.c --- */

void accept_start(struct loop *loop);
void accept_stop(struct loop *loop);
/* Starts to read requests from a connection that needs no TLS handshake, or no further one. */
void connection_begin(struct connection *connection);
void connections_shut_idle(struct loop *loop);
/* Shuts down all connections, including those with a request in progress. */
void connections_shut(struct loop *loop);
/* h2o cannot be told to close an idle connection, so this shuts down the read side. h2o then sees the end of
 * the input and closes the connection. */
void connection_shut(struct connection *connection);
/* Returns true if the connection is within the limits. A spare connection becomes a regular one if capacity
 * has become free. */
bool connection_has_room(struct connection *connection);

/* --- http_etcd.c --- */

/* Finds out whether the client speaks gRPC or HTTP/1.1, and starts that protocol. */
void etcd_open(struct connection *connection);
void etcd_close(struct connection *connection);
/* Runs the deferred work of the RPCs, and writes the output of the gRPC connections. */
void etcd_end_pass(struct loop *loop);
/* Returns true for a gRPC connection without streams. */
bool etcd_is_idle(const struct connection *connection);
/* These handle the connection's timeout, close it to free its slot for a new connection, and end it at shutdown. Each
 * returns false if that is left to the caller, and may close the connection otherwise. */
bool etcd_expire(struct connection *connection);
bool etcd_evict(struct connection *connection);
bool etcd_shut(struct connection *connection);

/* --- http_head.c --- */

/* Removes the next line from `rest` and returns it without its LF or CRLF. Returns false if `rest` contains
 * no complete line. */
bool head_line(struct slice *rest, struct slice *line);
/* Collects the headers that coordd uses. It also decides whether the connection is kept alive, because h2o
 * reads the Connection header too strictly. */
struct request_head read_head(h2o_req_t *req);

/* --- http_request.c --- */

/* The h2o handler for every path. */
int on_request(h2o_handler_t *handler, h2o_req_t *req);
void serve_page(struct loop *loop, h2o_req_t *req, const struct page *page, struct slice method,
                struct slice path, struct slice if_none_match);
struct request_info request_info_of(const struct request *request, const struct request_head *head,
                                    struct slice path);
/* Applies the client's quotas. Returns false and sets `problem` if one is exceeded. */
bool request_admit(struct request *request, const struct caller *caller, size_t body_size,
                   struct problem *problem);

/* --- http_mcp.c --- */

void serve_mcp(struct request *request, const struct request_head *head, struct slice path);
/* These take the place of reply_to_problem and reply_to_call if request->mcp is set. */
struct reply mcp_reply_to_problem(const struct request *request, const struct problem *problem,
                                  struct buffer *body);
struct reply mcp_reply_to_call(const struct request *request, const struct call *call, struct buffer *body);

/* --- http_etcd_gateway.c --- */

void serve_etcd_gateway(struct request *request, const struct request_head *head, struct slice path);
/* Writes queued responses and delivers further messages. Returns true if it did anything, in which case h2o's loop
 * must run without waiting. */
bool gateway_proceed(struct loop *loop);
/* Returns true if the request's RPC may last until the client disconnects. */
bool gateway_waits(const struct request *request);
/* Cancels the RPC of a client that has disconnected. */
void gateway_abandon(struct request *request);
/* This takes the place of reply_to_problem on the etcd port. */
struct reply gateway_reply_to_problem(const struct problem *problem, struct buffer *body);

/* --- http_refuse.c --- */

/* Rejects a request that has not reached the node, and counts it for that operation (metrics_of). */
void refuse(struct loop *loop, h2o_req_t *req, const struct operation *operation,
            const struct problem *problem);
/* Rejects a request on a spare connection and closes the connection. */
void refuse_over_limit(struct loop *loop, h2o_req_t *req, enum metrics_refusal why);
/* Responds to a request that h2o has not read completely, and for whose rest the node has no capacity. It writes
 * directly to the socket, which must be closed afterwards. */
void refuse_unfinished(struct connection *connection);
/* Sends an error response. It is delayed by a second if the client's address gets too many. */
void send_refusal(struct loop *loop, h2o_req_t *req, const struct reply *reply, struct slice body);
/* Sends the delayed error responses that are due. */
void refuse_send_delayed(struct loop *loop, uint64_t now_ms);

/* --- http_inflight.c --- */

extern const struct protocol http_protocol;
/* Submits a prepared call and watches for a disconnect until it ends. request->form must be set. */
void request_submit(struct request *request, const struct route *route, struct call *call);
/* Marks the request as in flight, and watches for a disconnect until request_release. */
void request_watch(struct request *request);
/* Call this before the first write of a stream. An `endless` stream is still watched for a disconnect. */
void request_begin_stream(struct request *request, bool endless);
void request_release(struct request *request);
void on_hangups(h2o_socket_t *socket, const char *error);

/* --- http_stream.c --- */

/* Like request_submit, but for a stream. A HEAD request is answered immediately. */
void request_submit_stream(struct request *request, const struct route *route, struct call *call);
void send_stream_chunks(struct exchange *exchange, struct chunk *const *chunks, size_t count, bool last);
/* Returns true if this error must be sent as an SSE event with status 200. Any other status stops a browser's
 * EventSource permanently, and scripts cannot see which status it was. */
bool wants_error_event(const h2o_req_t *req, enum outcome outcome);
/* Appends that event to loop->scratch. It gives the reason and tells the client to reconnect. */
struct reply reply_with_error_event(struct loop *loop, enum outcome outcome, struct slice detail);

/* --- http_file.c --- */

/* Sends the file of a backup, and takes its descriptor from the call. */
void file_send(struct loop *loop, h2o_req_t *req, struct call *call);
/* Sends the next piece of each backup whose pause has ended. */
void file_expire(struct loop *loop);
/* Finds out whether a client that waits for a backup has disconnected or only closed its sending side. */
void file_probe_client(struct request *request);

/* --- http_flight.c --- */

/* Passes the connection to h2o, which starts to read requests. */
void flight_open(struct connection *connection);
/* Starts the timeout for a new connection's handshake or first request. */
void flight_expect(struct connection *connection);
/* Discards what the client still sends, and then calls `then`. */
void flight_linger(struct connection *connection, h2o_socket_cb then);
void flight_close(struct connection *connection);
/* Use this instead of h2o_send. The connection may be closed when it returns. */
void flight_send(struct connection *connection, h2o_req_t *req, h2o_iovec_t *parts, size_t count,
                 h2o_send_state_t state);
/* A complete request has arrived, so the previous request and response no longer count as in flight. */
void flight_begin(struct connection *connection);
/* Returns true if the request that h2o reads next has a malformed chunked body. */
bool flight_is_malformed(const struct connection *connection);
/* Counts the body of the response as in flight. */
void flight_add(struct connection *connection, size_t bytes);
/* Like flight_add for a response whose size changes. It replaces the previous count. */
void flight_set_unsent(struct connection *connection, size_t bytes);
/* Returns true if the connection waits for a request of which nothing has arrived. */
bool flight_is_idle(const struct connection *connection);
/* Closes the connections whose timeout has passed. */
void flight_expire(struct loop *loop);
/* Closes the connection that has been idle longest, if that is at least HTTP_REQUEST_MS. An `address` other
 * than 0 restricts the choice to that address. */
void flight_evict_idle(struct loop *loop, uint64_t address);

/* --- http_send.c --- */

/* Starts a response whose body is sent in parts. `size` is SIZE_MAX if the length is unknown. flight_send
 * must follow immediately. */
void send_head(struct loop *loop, h2o_req_t *req, const struct reply *reply, size_t size,
               h2o_generator_t *generator);
void send_reply(struct loop *loop, h2o_req_t *req, const struct reply *reply, struct slice body);
/* Call this with each response. A client that sends the head and the body of its requests in two segments
 * otherwise waits 40 ms for the acknowledgement of the first. */
void send_acknowledge_quickly(const struct connection *connection);
/* Builds an error response in loop->scratch, in the form that this request needs. */
struct reply request_reply_to_problem(struct loop *loop, h2o_req_t *req, const struct problem *problem);
/* Sends an error response immediately, without counting it. */
void send_problem(struct loop *loop, h2o_req_t *req, const struct problem *problem);
/* Replaces h2o's own error responses, such as the one for an oversized body, with problem documents. */
void send_register_filter(h2o_pathconf_t *path);

#endif
