/* A link is one connection to another node: a session (peer_session.h) on an h2o socket, with or without
 * TLS. Only the node thread uses links. The owner (peers.c) closes a link, and never does so inside a
 * callback of its socket. */
#ifndef COORDD_PEER_LINK_H
#define COORDD_PEER_LINK_H

#include "coordd/peers/peer_session.h"

#include <sys/socket.h>

#define PEER_LINK_REFUSED "connection refused: no process listens at that address"

struct st_h2o_evloop_t;
struct st_h2o_socket_t;
struct peers;

/* WIRE_SECURING means that the TLS handshake is in progress. */
enum peer_wire { WIRE_CONNECTING, WIRE_SECURING, WIRE_OPEN };

struct peer_link {
    struct peers *peers;
    struct st_h2o_socket_t *socket;
    const struct peer_tls *tls; /* NULL without TLS */
    SSL_CTX *tls_context;       /* a reference to the context of its handshake, or NULL */
    enum peer_wire wire;
    struct peer_session session;
    size_t target;       /* for an outgoing link, its index in peers->targets */
    uint64_t serial;     /* numbers the links in the order in which they came up */
    uint64_t partial_ms; /* when the incomplete frame began or was last reported; 0 if there is none */
    uint64_t began_ms;   /* when the connection was started */
    uint64_t heard_ms;   /* when bytes were last received */
    uint64_t said_ms;    /* when bytes were last sent */
    /* When another process claimed the same node ID. The link then gets a shorter timeout, because its
     * process may have died. Reset to 0 when bytes arrive. */
    uint64_t doubted_ms;
    /* When peer_congestion_tend next inspects the socket. */
    uint64_t congestion_check_ms;
    bool overdue;         /* a deadline has passed; the link ends unless the next loop pass brings data */
    bool lingered;        /* the link was kept for one more loop pass to send its refusal */
    bool left;            /* the other side closed the connection without a refusal */
    bool is_outdated;     /* It was ended, because this node's greeting has changed. */
    bool refused;         /* connect() failed with ECONNREFUSED */
    bool predates_reload; /* opened before the secrets or certificates were last reloaded */
    bool is_writing;      /* `writing` has not been sent completely */
    bool is_broken;       /* a write has failed, and further output is discarded */
    /* With TLS, h2o may need a loop pass before the next write. See must_settle in peers.c. */
    bool is_touched;
    struct buffer writing; /* the output that is being sent, taken from session.out */
    size_t written;        /* the bytes of `writing` already sent; unused with TLS */
    char from[64];         /* the numeric address of the other side */
};

/* Creates the link for an accepted connection, and starts its handshake. */
struct peer_link *peer_link_accepted(struct peers *peers, struct st_h2o_socket_t *socket,
                                     const struct peer_world *world, const struct peer_tls *tls);
/* Starts to connect. Returns NULL and sets errno if the attempt fails immediately. `expected` is the ID of
 * the node that should respond, or 0 for any node. */
struct peer_link *peer_link_dial(struct peers *peers, struct st_h2o_evloop_t *loop,
                                 const struct sockaddr_storage *address, socklen_t size,
                                 const struct peer_world *world, const struct peer_tls *tls,
                                 uint64_t expected);
/* A link calls these functions of its owner (peers.c) when it comes up and when it receives a frame. */
void peers_link_up(struct peers *peers, struct peer_link *link);
void peers_link_frame(struct peers *peers, struct peer_link *link, struct slice body);
void peers_link_arriving(struct peers *peers, struct peer_link *link); /* a part of a frame */

bool peer_link_up(const struct peer_link *link);
bool peer_link_over(const struct peer_link *link);
/* Returns true if the other side has closed the connection, even if the event loop has not noticed yet. */
bool peer_link_closed(const struct peer_link *link);
/* Returns the bytes that have not reached the other side yet, including those in the kernel. */
size_t peer_link_queued_bytes(const struct peer_link *link);
/* Stores the address of the other side, and returns its size, or 0 if it is unknown. */
socklen_t peer_link_address(const struct peer_link *link, struct sockaddr_storage *address);
/* Starts to send the pending output, unless a write is in progress. With TLS, call this outside a loop
 * pass only while is_touched is false. */
void peer_link_flush(struct peer_link *link);
void peer_link_end(struct peer_link *link, const char *why);
void peer_link_free(struct peer_link *link);

/* Reports that this thread was stalled for the last `time_ms`. The link's timeouts are extended by that
 * time, so that the stall is not blamed on the other side. */
void peer_link_held_up(struct peer_link *link, uint64_t time_ms, uint64_t now_ms);
/* Handles the timers of the link. It queues a ping if one is due (the caller must flush it), and ends a
 * link whose handshake is too slow or whose peer is unresponsive. Returns when to call it again.
 * `peer_heard_ms` is when any link last received bytes from the same node. */
uint64_t peer_link_tend(struct peer_link *link, uint64_t now_ms, uint64_t heartbeat_ms,
                        uint64_t peer_heard_ms);

#endif
