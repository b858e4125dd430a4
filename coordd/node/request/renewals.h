/* Lease renewals: which leases a request renews, and with what result. read_index.c carries the requests. */
#ifndef COORDD_NODE_REQUEST_RENEWALS_H
#define COORDD_NODE_REQUEST_RENEWALS_H

#include "coord/apply.h"
#include "coordd/node/request/read_index.h"

struct node;

/* Puts the leases that the call renews into `apply`, or an error response if the call may not renew them. */
void renewals_collect(const struct node *node, const struct call *call, struct apply *apply);
/* The leader announces the request's leases with the read round that it has just opened. */
void renewals_announce(struct node *node, struct read_request *request);
/* Whether the request's round allows the leader to renew `lease`, which is at `position` among its leases.
 * If not, the request gets another round. That happens when an entry has changed the leases since the round
 * began. A single node needs no announcement. */
bool renewals_may_renew(struct node *node, struct read_request *request, size_t position, uint64_t lease);
/* Completes a client's renewal, on the leader or with the leader's reply. Returns false if the renewal must
 * wait for a log entry or for another round, or must be sent to the leader again. */
bool renewals_done(struct node *node, struct read_request *request, struct apply *apply);
/* Responds to the client of a follower with the TTLs that the leader has just reported. */
void renewals_reply(struct node *node, struct read_request *request, const struct answer *answer);
/* The leader renews the leases of a follower's request, if it is a renewal, and replies with their TTLs.
 * Returns false while the request must wait. */
bool renewals_serve_remote(struct node *node, struct read_request *request);

#endif
