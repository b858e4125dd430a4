/* Ends calls, whatever they wait for. A module that takes a call sets call->work.wait, and is the call's only
 * holder until it responds or passes the call on. The simulator checks this after each turn. */
#ifndef COORDD_NODE_REQUEST_HOLDERS_H
#define COORDD_NODE_REQUEST_HOLDERS_H

#include "coordd/node/node.h"

/* The client of this call has disconnected. */
void holders_client_gone(struct node *node, uint64_t number);
/* Rejects the calls that wait, because the node stops. Commands that were sent to the leader remain. */
void holders_shut_down(struct node *node);

#endif
