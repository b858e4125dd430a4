/* Verifies the JWTs of incoming calls before anything else looks at their callers.
 *
 * A call with a JWT arrives with the caller of an unknown access token. If the JWT is valid, the caller
 * becomes a CALLER_JWT. Otherwise it stays unknown and is given the cause, and access control rejects it like
 * any other unknown token: after this node has caught up with the leader, unless the read is stale.
 *
 * Valid JWTs are cached. All others wait in a bounded queue, of which each event-loop iteration verifies only
 * a few, so that a flood of forged JWTs delays neither Raft nor the clients that are already known. */
#ifndef COORDD_NODE_REQUEST_ACCESS_JWT_CALLERS_H
#define COORDD_NODE_REQUEST_ACCESS_JWT_CALLERS_H

#include "api/call/mailbox.h"
#include "base/map.h"

struct node;

/* A struct of zeroes is ready for use. */
struct jwt_callers {
    struct map recent, older; /* Two generations of the cache, keyed by the start of the JWT's digest. */
    struct call_chain queue;
    size_t queued;
    uint64_t turn_ms, spent_us; /* The time spent on verifying in the iteration that began at turn_ms. */
};

/* Takes a chain of new calls, and returns a chain of the calls that can proceed, including earlier ones. */
struct call_chain jwt_callers_admit(struct node *node, struct call_chain calls);
/* Called when the node has caught up for a call. If an issuer has changed since the call's JWT was verified,
 * this takes the call, submits it again and returns true. */
bool jwt_callers_retry(struct node *node, struct call *call);
/* Called before the responses of an entry are sent. If the entry's command was forbidden, but its JWT was
 * matched against bindings that have changed since, the client gets a retryable error instead. */
void jwt_callers_applied(struct node *node, const struct apply *apply);
/* Ends the queued call of a client that has disconnected. */
void jwt_callers_gone(struct node *node, struct call *call);
void jwt_callers_refuse(struct node *node, enum outcome outcome, const char *detail);
void jwt_callers_free(struct node *node);

#endif
