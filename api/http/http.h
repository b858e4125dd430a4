/* All of h2o: only api/http*.c include this. One struct loop per api thread, made and run on that thread.
 *
 *   http.c          threads, start and stop, the passes of a loop, barriers
 *   http_listen.c   the addresses that it listens on
 *   http_accept.c   the connections that come in there
 *   http_secure.c   TLS, before and beneath all that follows
 *   http_head.c     the head of a request, as it was sent
 *   http_request.c  a request on its way in: route, arguments, call
 *   http_refuse.c   refusals, and what each client may take
 *   http_hold.c     a request whose call is with the node: its answer, its deadline, its client going away
 *   http_stream.c   streams of events, fed by the node
 *   http_file.c     backups, which are files
 *   http_send.c     replies on their way out, and those that h2o would give by itself
 *   http_flight.c   the bytes of large requests and answers that are under way, and the time for requests
 *
 * Invariants: 1. Everything in a loop is touched by its own thread only, but the inbox (inbox.h) and the
 * metrics.
 * 2. A connection holds at most one request; connection->held, request->call and call->request name each
 * other or nothing. 3. A call handed to the node comes back exactly once; with call->request NULL nobody
 * waits for it. 4. A request whose call was a stream's and was answered with a success has the stream instead
 * (connection->held and request->stream). 5. A connection is in loop->connections, or in loop->spares while
 * there is no room for it. */
#ifndef COORDD_API_HTTP_HTTP_H
#define COORDD_API_HTTP_HTTP_H

#include <h2o.h>
#include <h2o/http1.h>
#include <sys/un.h>

#include "api/api.h"
#include "base/heap.h"
#include "api/call/body.h"
#include "api/http/framing.h"
#include "api/http/origin_check.h"
#include "api/call/inbox.h"
#include "api/metrics/metrics.h"
#include "api/openapi/openapi.h"
#include "api/http/pages.h"
#include "api/call/quota.h"
#include "api/call/capacity.h"

_Static_assert(H2O_USE_LIBUV == 0, "libh2o-evloop has the layouts of its own event loop");
_Static_assert(sizeof(h2o_timeout_t) == 48 && sizeof(h2o_context_t) == 864, "headers and library disagree");

enum {
    HTTP_REQUEST_MS = 10 * 1000, /* for the whole of a request to arrive, and for the first to begin */
    HTTP_IDLE_MS = 75 * 1000,    /* for the next one to begin, unless the settings say otherwise */
    HTTP_READER_MS = 10 * 1000,  /* a client that takes nothing of its answer for so long is cut off */
    HTTP_LOCAL_READER_MS = 5 * 60 * 1000, /* over a Unix socket, for each answer or piece of one */
    HTTP_ANSWER_MS = 5 * 1000,    /* the node's time for an answer beyond the wait that was asked for */
    HTTP_CALLS_MAX = 64 * 1024,   /* with the node, in all threads */
    HTTP_WAITING_MAX = 16 * 1024, /* of those, with a wait */
    HTTP_STREAMS_MAX = 16 * 1024,
    HTTP_ENTITY_MAX = 2 * BODY_MAX, /* bodies beyond it are not even read */
    HTTP_LISTENERS_MAX = 32,
    HTTP_OFFENDERS = 64,       /* addresses, in each thread */
    HTTP_TLS_BYTE = 22,        /* the first that a client sends who speaks TLS */
    HTTP_SPARES_MAX = 64,      /* connections beyond all limits, in all threads */
    HTTP_LINGER_MS = 5 * 1000, /* for a refused client to stop sending */
    HTTP_REST_MS = 2,          /* of a backup, before a piece, while others commit */
    HTTP_SMALL = 16 * 1024,    /* bodies and answers up to it are not counted as bytes in flight */
    HTTP_BYTES_MAX = 64 * 1024 * 1024,
};

struct listener {
    struct loop *loop;
    int fd;
    h2o_socket_t *socket;
    bool local;  /* a Unix socket */
    bool secure; /* TLS */
};

struct offender { /* an address that failed to shake hands */
    uint64_t address, until_ms;
};

struct loop {
    struct api_loop inbox; /* first: a call's home */
    struct api *api;
    pthread_t thread;
    struct listener listeners[HTTP_LISTENERS_MAX];
    size_t listener_count;
    h2o_evloop_t *evloop;
    h2o_globalconf_t config; /* api->config, but for the size of a body that there is room for just now */
    h2o_context_t context;
    h2o_accept_ctx_t accept;
    h2o_socket_t *wake, *alarm, *hangups;
    int timer_fd, hangup_epoll;

    struct connection *connections;
    size_t connection_count;   /* spares included */
    struct connection *spares; /* newest first */
    size_t spare_count, spares_max;
    h2o_socket_cb read;           /* h2o's, of a connection that waits for a request or its rest */
    struct connection *served;    /* by h2o just now; NULL when it has closed it */
    struct heap rests;            /* of backups, whose next piece is to come */
    struct heap silences;         /* timers of connections that owe us something */
    struct heap late;             /* refusals that wait until they are sent */
    struct heap handshakes;       /* that can go on; see http_secure.c */
    uint64_t handshakes_ns;       /* none is gone on with before */
    uint64_t handshakes_yield_ns; /* the same, if others were served since the last step of one */
    bool served_others;
    int failing;        /* how many of the last ones failed */
    uint64_t failed_ms; /* when the last one did */
    struct offender offenders[HTTP_OFFENDERS];
    bool listening, draining;
    struct timer accept_again; /* after the kernel had no descriptor left */

    size_t left_bytes; /* of large requests that were broken off in this pass */
    uint64_t now_ns;   /* CLOCK_BOOTTIME once asked for in this pass; 0: not yet */
    bool view_checked; /* in this pass */
    uint64_t view_version;
    struct node_view view;
    char leader[64], term[24]; /* for headers */
    size_t leader_size, term_size;

    struct call *submitted, **submitted_end;     /* to the node at the end of the pass */
    struct call *large, **large_end;             /* large answers: one of them leaves in each pass */
    struct stream_batch *parcels, **parcels_end; /* to streams: a slice of them leaves in each pass */
    size_t parcel_taken;                         /* streams that the first one was given to */
    size_t calls_out, waiting_out, calls_max, waiting_max;
    size_t stream_count, streams_max; /* those whose client is gone count until the node knows */
    size_t streams_high;              /* how many there were since memory was given back */
    struct heap deadlines;
    uint64_t alarm_ms; /* what timer_fd is set to; 0: not set */
    struct notice *barriers, *barriers_asked;
    size_t barrier_passes;
    struct buffer scratch; /* a body under construction */
    struct metrics *metrics;
};

struct connection {
    struct loop *loop;
    h2o_socket_t *socket;
    struct secure *secure; /* NULL: plain */
    struct request *held;
    struct connection *next, **place;
    uint64_t address;            /* capacity_address */
    char address_text[80];       /* The address for the audit log; empty until a request needs it. */
    bool local;                  /* it came over a Unix socket */
    uint64_t client;             /* in api->quota, of the request that it has; 0: nothing of it is counted */
    uint64_t owner;              /* the client that has it open, in api->quota; 0: it is not counted */
    bool astray;                 /* it speaks plain HTTP where TLS is spoken */
    enum metrics_refusal why;    /* it is a spare one: REFUSED_NOT when it is not */
    bool leaving;                /* its reading was ended: it makes way, or the node stops */
    bool sends;                  /* it was refused before all of its request was read */
    bool splits;                 /* its client sends head and body in two segments */
    size_t bytes;                /* counted in api->room for its request and its answer */
    h2o_socket_cb write;         /* h2o's, while http_flight.c stands before it */
    bool begun;                  /* some of the next request is there */
    uint64_t since_ms, until_ms; /* it is silent; by then it must have begun, or be there */
    struct timer silence;        /* rings then or earlier */
    struct framing framing;      /* It may be several requests ahead of h2o, if the client pipelines them. */
    uint64_t requests;           /* The number of requests that h2o has passed to us. */
};

/* Lies in the pool of its h2o_req_t. */
struct request {
    struct connection *connection;
    h2o_req_t *req;
    struct call *call;
    struct stream *stream; /* once it has begun */
    const struct route *route;
    enum reply_form form;
    struct timer deadline;
    uint64_t started_ns;
    bool listening; /* h2o polls its socket for us */
    bool watched;   /* the socket is in hangup_epoll */
};

struct socket_file { /* to be removed at the end, if it is still this one */
    struct sockaddr_un address;
    dev_t device;
    ino_t inode;
};

struct api {
    struct mailbox *mailbox;
    pthread_mutex_t tls_mutex;
    SSL_CTX *tls;          /* NULL: none */
    char tls_failure[120]; /* why the last handshake failed */
    unsigned port;         /* the first; 0: it listens on Unix sockets only */
    struct buffer listens; /* with the ports that it has got */
    struct socket_file files[HTTP_LISTENERS_MAX];
    size_t file_count;
    char *node;
    size_t node_size;
    struct origin_check *gate;
    struct admin *admin;
    struct routes *routes;
    struct buffer openapi;
    struct pages pages;
    struct metrics **metrics;
    h2o_globalconf_t config;
    h2o_hostconf_t *host;
    struct capacity *room;
    struct quota *quota;
    size_t connections_max, address_max;
    uint64_t idle_ms;
    struct loop *loops;
    unsigned loop_count;
    pthread_barrier_t started;
    _Atomic unsigned backups; /* under way */
    _Atomic uint64_t stop_ms; /* CLOCK_BOOTTIME by which connections must be gone; 0: run on */
};

/* http.c */
uint64_t loop_now_ns(struct loop *loop);
static inline uint64_t loop_now_ms(struct loop *loop)
{
    return loop_now_ns(loop) / 1000000;
}
const struct node_view *loop_view(struct loop *loop);

/* http_listen.c */
bool listen_all(struct api *api, const struct api_settings *settings, char *error, size_t error_size);
void listen_forget(struct api *api); /* removes the files of its Unix sockets */

/* http_secure.c */
void secure_open(struct connection *connection); /* instead of flight_open, which follows by itself */
void secure_close(struct connection *connection);
/* Closes a connection amid its handshake. False: it is none. */
bool secure_give_up(const struct connection *connection);
/* Does what can be done of handshakes in one pass, and tells how long the next one may wait. */
void secure_proceed(struct loop *loop);
int32_t secure_wait_ms(const struct loop *loop, int32_t wait_ms);
/* As read() on the socket. A record may hold more than there was space for: then there is more at once. */
ssize_t secure_read(const struct connection *connection, void *space, size_t size);
bool secure_has_more(const struct connection *connection);
bool secure_is_amid(const struct connection *connection); /* a record has begun */
bool secure_is_over(const struct connection *connection); /* what its client says next is a farewell */
/* Sends so much while h2o sends nothing. */
void secure_say(const struct connection *connection, const char *text, size_t size);
void secure_part(const struct connection *connection); /* without a farewell, which would take a pass */
/* The name in the client's certificate, which is a good one; NULL: it has shown none. Lives as long as the
 * connection. */
const char *connection_certificate(const struct connection *connection);

/* http_accept.c */
void accept_start(struct loop *loop);
void accept_stop(struct loop *loop);
void connections_shut_idle(struct loop *loop);
void connections_shut(struct loop *loop); /* all of them, whatever is under way */
/* h2o has no way to close a connection that waits for a request, but it closes one whose client is done
 * sending. */
void connection_shut(struct connection *connection);
/* There is room for it, perhaps only since it came: then it is a spare one no more. */
bool connection_has_room(struct connection *connection);
static inline struct connection *connection_of(h2o_req_t *req)
{
    return req->conn->callbacks->get_socket(req->conn)->on_close.data;
}

/* http_head.c */
static inline struct slice slice_of_iovec(h2o_iovec_t iovec)
{
    return slice_of(iovec.base, iovec.len);
}
/* The next line, without its end, which is a LF and maybe a CR before it. False: there is no whole one. */
bool head_line(struct slice *rest, struct slice *line);
/* Of a request that is there. Sets whether its connection is kept, which h2o reads too strictly. */
struct request_head read_head(h2o_req_t *req);

/* http_request.c: the handler of every path. */
int on_request(h2o_handler_t *handler, h2o_req_t *req);
void serve_page(struct loop *loop, h2o_req_t *req, const struct page *page, struct slice method);

/* http_refuse.c */
void refuse(struct loop *loop, h2o_req_t *req, size_t row, const struct problem *problem);
void refuse_for_room(struct loop *loop, h2o_req_t *req, enum metrics_refusal why);
/* What was refused goes to its client: a second later, when its address gets too much of it. */
void send_refusal(struct loop *loop, h2o_req_t *req, const struct reply *reply, struct slice body);
/* Sends those that are due. */
void refuse_late(struct loop *loop, uint64_t now_ms);
/* The request is counted as its client's, with what is sent to it. False: it has had too much. Without a
 * caller that is its address. */
bool client_admits(struct loop *loop, h2o_req_t *req, const struct caller *caller, struct problem *problem);
/* The connection is closed: it counts for nobody. */
void client_gone(struct connection *connection);
/* The same of one that waits, or has a stream, until it ends. */
bool client_may_wait(struct loop *loop, h2o_req_t *req, struct problem *problem);

/* http_hold.c */
void hold_request(struct loop *loop, h2o_req_t *req, const struct route *route, enum reply_form form,
                  struct call *call);
/* For the end, when the node has answered all that it took: what is still held never reached it. */
void hold_refuse_all(struct loop *loop);
void hold_expire(struct loop *loop);
void hold_answer(struct loop *loop, struct call *calls);
void hold_answer_large(struct loop *loop);
void hold_end_streams(struct loop *loop); /* those that the node has not ended */
void on_hangups(h2o_socket_t *socket, const char *error);

/* http_stream.c */
/* The warning lives as long as the request. */
struct stream *stream_new(struct loop *loop, uint64_t number, enum stream_form form, struct slice warning);
void stream_free(struct stream *stream);
/* The node has taken it: from now on what it sends goes to the request's client. */
void stream_begin(struct stream *stream, struct request *request);
void stream_lost(struct stream *stream);  /* there is no client any more */
void stream_close(struct stream *stream); /* the client closed its side */
void stream_take(struct loop *loop, struct stream_batch *parcels);
void stream_proceed(struct loop *loop); /* with those that are left, if any */
void stream_forget(struct loop *loop);  /* them */
struct reply stream_reply(enum stream_form form);
/* An EventSource of a browser asks. Any status but 200 ends it for good, and no script can see which it was;
 * so it is told in a stream what others are told by a status. */
bool is_event_source(const h2o_req_t *req);
/* It is refused for now: it is told why, and to come back. False: another client asks, or it is no use. */
bool stream_put_off(struct loop *loop, h2o_req_t *req, enum outcome outcome, struct slice detail);

/* http_file.c */
/* A request for a backup has a place among the few at once, until it ends; false: there is none. Others need
 * none. */
bool file_admits(struct loop *loop, h2o_req_t *req, struct call *call, struct problem *problem);
void file_send(struct loop *loop, h2o_req_t *req, struct call *call); /* takes the call's file */
void file_expire(struct loop *loop);                                  /* their next pieces */
void file_ask_whether_there(
    struct request *request); /* it waits, and its client has closed a side at least */

/* http_flight.c */
void flight_open(struct connection *connection); /* from now on h2o reads requests there */
/* A new one has so much time to say what it wants, TLS apart. */
void flight_expect(struct connection *connection);
/* Throws away what the client still sends, then calls that. */
void flight_linger(struct connection *connection, h2o_socket_cb then);
void flight_close(struct connection *connection);
/* h2o_send, which only this calls. The connection may be closed afterwards. */
void flight_send(struct connection *connection, h2o_req_t *req, h2o_iovec_t *parts, size_t count,
                 h2o_send_state_t state);
/* It has a whole request: what it had before is over, answer included. */
void flight_begin(struct connection *connection);
/* Returns true if the request that h2o reads next has a malformed chunked body. */
bool flight_is_malformed(const struct connection *connection);
/* The answer to its request has so many bytes. */
void flight_add(struct connection *connection, size_t bytes);
/* It waits for a request of which nothing has come. */
bool flight_is_idle(const struct connection *connection);
void flight_expire(struct loop *loop); /* those whose clients were silent, or slow, for too long */
/* Closes the connection, of that address or of any (0), that has waited longest, if for 10 s. */
void flight_make_room(struct loop *loop, uint64_t address);
/* Is there room for an answer of that size? */
bool flight_has_room(const struct loop *loop, size_t bytes);

/* http_send.c */
/* The head of a body that comes by and by, of `size` bytes; SIZE_MAX: nobody knows. What must follow is
 * h2o_send, at once. */
void send_head(struct loop *loop, h2o_req_t *req, const struct reply *reply, size_t size,
               h2o_generator_t *generator);
void send_reply(struct loop *loop, h2o_req_t *req, const struct reply *reply, struct slice body);
void send_problem(struct loop *loop, h2o_req_t *req, const struct problem *problem);
/* Bytes of a body that leave. */
void count_sent(struct connection *connection, size_t bytes);
/* Turns what h2o refuses by itself (a body too large) into problem documents. */
void send_register_filter(h2o_pathconf_t *path);

#endif
