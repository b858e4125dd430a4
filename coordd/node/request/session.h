/* The session is the lease of this process. The waits of its clients and the grants of its streams are
 * attached to it. session.c lists the invariants, and requests_keep_session sends the requests. */
#ifndef COORDD_NODE_REQUEST_SESSION_H
#define COORDD_NODE_REQUEST_SESSION_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct node;

enum { SESSION_TTL_MS = 10000 };
#define NO_SESSION_DETAIL "it has not caught up with the cluster yet: ask another node"

struct session {
    uint64_t id;           /* The lease; 0 if the node has no session. */
    uint64_t nonce;        /* Identifies the request for a session. */
    uint64_t requested_ms; /* When that request was last sent; 0 if it is to be sent immediately. */
    uint64_t since_ms;     /* When the session was opened. */
    uint64_t renewed_ms;   /* When the last renewal began. */
    uint64_t until_ms;     /* The leader is known to keep the session until this time. */
    uint64_t published;    /* The ID at the last session_publish. */
};

/* These return true if the caller must now send a request for a session, or a renewal. */
bool session_begin_request(struct node *node);
bool session_begin_renewal(struct node *node);
/* Called when an applied entry has opened a session for this node, perhaps for an earlier process of it. */
void session_opened(struct node *node, uint64_t nonce, uint64_t lease);
void session_renewed(struct node *node, uint64_t session, uint64_t until_ms);
void session_end(struct node *node);
/* Reports the session and its deadline to the streams that hold grants. Call it after either may have
 * changed. */
void session_publish(struct node *node);
/* Whether the node has been requesting a session for longer than a request may wait. */
bool session_is_late(const struct node *node);
/* Whether a node created `nonce` to request the session that replaces `session`. */
bool session_follows(uint64_t nonce, uint64_t session);

#endif
