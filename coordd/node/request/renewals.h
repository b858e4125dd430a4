#ifndef COORDD_NODE_REQUEST_RENEWALS_H
#define COORDD_NODE_REQUEST_RENEWALS_H

#include "coordd/node/node_internal.h"

/* Which leases the call renews, if it may; else it is answered. */
void renewals_collect(const struct node *node, const struct call *call, struct apply *apply);
/* The leader announces the question's leases with the read round that it has just opened. */
void renewals_announce(struct node *node, struct read_request *request);
/* Whether the question's round allows the leader to renew `lease`, which is at `position` among its leases.
 * If not, the question gets another round. That happens when an entry has changed the leases since the round
 * began. A single node needs no announcement. */
bool renewals_may_renew(struct node *node, struct read_request *request, size_t position, uint64_t lease);
/* Here, or by the leader's word. False: it waits for the log, or the leader is to be asked anew. */
bool renewals_done(struct node *node, struct read_request *request, struct apply *apply);
/* How long the leases hold that the answer names: the leader has just told of them. */
void renewals_reply(struct node *node, struct read_request *request, const struct answer *answer);

#endif
