/* The server's side of one gRPC connection, on top of libnghttp2. It takes bytes and returns bytes, and never
 * touches a socket. Each HTTP/2 stream is one RPC (rpc.h), in gRPC or in the form of the JSON gateway.
 *
 * Invariants:
 * 1. Input is always accepted, so that a renewal never waits behind another stream. Flow control and the
 *    limits below bound the memory instead.
 * 2. A stream that a service has seen is never refused or left above the ID in a GOAWAY, because clients
 *    repeat such a request even if it is a write. */
#ifndef COORDD_API_ETCD_GRPC_H
#define COORDD_API_ETCD_GRPC_H

#include "api/etcd/rpc.h"

enum {
    GRPC_STREAMS_MAX = 16 * 1024, /* concurrent streams of one connection */
    GRPC_HEADERS_MAX = 32 * 1024, /* the headers of one request, as HTTP/2 measures them */
    GRPC_STALL_MS = 10 * 1000,    /* for a request to arrive, and for a reader to make progress */
};

struct grpc;
struct ssl_st; /* OpenSSL's SSL */

struct grpc_options {
    struct rpc_host *host;
    struct client_connection *connection;
    struct slice certificate; /* the name in the client's certificate; it must outlive the connection */
    const struct ssl_st *tls; /* NULL without TLS */
    const struct origin_check *origin_check; /* for requests that a browser could send */
    const struct pages *pages;
    void *context;
    /* There is new output. Call grpc_output later, not from this callback. */
    void (*on_output)(void *context);
    /* If the connection is above a limit, returns that resource. Only vital RPCs are then served. */
    enum resource (*lacking)(void *context);
};

struct grpc *grpc_new(const struct grpc_options *options);
/* Cancels the remaining RPCs. */
void grpc_free(struct grpc *grpc);

/* Processes bytes from the client. Call grpc_output afterwards. */
void grpc_input(struct grpc *grpc, struct slice bytes);
/* Appends frames to `out` until it has at least `limit` bytes. Returns true if there may be more. */
bool grpc_output(struct grpc *grpc, struct buffer *out, size_t limit);
/* Returns true if the connection should be closed once the output has been written. */
bool grpc_is_done(const struct grpc *grpc);
size_t grpc_stream_count(const struct grpc *grpc);

/* Ends stalled streams. Call it every few seconds. */
void grpc_tick(struct grpc *grpc);
/* Sends GOAWAY. The open streams may finish, and the connection is then done. */
void grpc_go_away(struct grpc *grpc);

#endif
