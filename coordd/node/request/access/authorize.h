/* Access control (coord/access/access.h) on the node that has the client's connection. */
#ifndef COORDD_NODE_REQUEST_ACCESS_AUTHORIZE_H
#define COORDD_NODE_REQUEST_ACCESS_AUTHORIZE_H

#include "api/call/mailbox.h"
#include "coord/apply.h"

struct node;

struct authorization {
    bool on, on_for_etcd, needs_callers;
    uint64_t changed;          /* The newest entry that changed a permission. */
    bool begun, proposed;      /* The progress of turning access control on for this node's admin token. */
    struct admin_ids admins;   /* The admin tokens that this node accepts. */
    uint64_t compared_session; /* The session in which they were last compared with the state, or 0. */
};

/* Whether access_admits can deny a request of this caller. It does not read the state. */
bool authorize_applies(const struct node *node, const struct caller *caller);
/* Looks up the caller's name for the audit log, if the operation is audited. */
void authorize_identify(struct node *node, struct call *call);
/* Sets the request's warning. */
void authorize_prepare(struct node *node, struct call *call);
/* Called before the responses of an entry are sent. It adds the cause to the error of each waiting client that
 * has lost access. */
void authorize_explain(struct node *node, const struct apply *apply);
/* Returns true if the call was postponed or rejected, because access control is about to be turned on or the
 * node may not serve (cluster/foreign_peers.h). */
bool authorize_holds(struct node *node, struct call *call);
/* Whether authorize_holds lets all calls pass. */
bool authorize_is_ready(const struct node *node);
/* Returns the error response if the local state forbids the call, or NULL. The caller resets node->arena. */
const struct answer *authorize_denial(struct node *node, const struct call *call);
/* Responds with that error if there is one, and then returns true. */
bool authorize_reject(struct node *node, struct call *call);
/* Whether the call must be checked again after a read round, because the local state forbids it or because it
 * is too dangerous to allow on a stale state. A forbidden call then costs no log entry, and a permission that
 * was just granted is seen. */
bool authorize_needs_read_index(struct node *node, const struct call *call);
void authorize_set_admins(struct node *node, const struct admin_ids *admins);
/* Call this after permissions may have changed. */
void authorize_refresh(struct node *node);
void authorize_tick(struct node *node);

#endif
