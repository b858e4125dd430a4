/* Ends the waits of this node's clients that have lost their rights, so that they hold up no other client.
 *
 * The state machine denies such a wait only when it reaches it, because an entry cannot search all waits, and
 * a JWT expires without an entry. The node therefore searches, a few waits in each turn, after rights have
 * changed or a waiter's JWT has expired. It ends a wait with the same wait.cancel command as at its deadline.
 *
 * Until the call has its response, call->response keeps the denial that the search found. */
#ifndef COORDD_NODE_REQUEST_ACCESS_DENIED_WAITS_H
#define COORDD_NODE_REQUEST_ACCESS_DENIED_WAITS_H

#include "coord/apply.h"

struct node;

/* A struct of zeroes is ready for use. */
struct denied_waits {
    uint64_t next;           /* The entry index at which the current search continues; 0 if there is none. */
    bool wanted;             /* Another search must follow. */
    uint64_t jwt_expires_ms; /* No waiter's JWT expires before this wall-clock time; 0 if there is none. */
};

/* Called before the responses of an entry are sent. It adds the cause to the error of each waiting client that
 * has lost access. */
void denied_waits_applied(struct node *node, const struct apply *apply);
void denied_waits_rights_changed(struct node *node);
void denied_waits_tick(struct node *node);

#endif
