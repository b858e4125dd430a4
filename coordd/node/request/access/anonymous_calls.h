/* Applies the access gap of a port (open_ports.h) to the calls of its clients without credentials. */
#ifndef COORDD_NODE_REQUEST_ACCESS_ANONYMOUS_CALLS_H
#define COORDD_NODE_REQUEST_ACCESS_ANONYMOUS_CALLS_H

#include "api/call/mailbox.h"

struct node;

/* Attaches the gap of the call's port to its caller. Returns true if the call was postponed, because the search for
 * ACLs has not ended. */
bool anonymous_calls_hold(struct node *node, struct call *call);
/* Whether the gap must be checked after a read round, for a call that no later read checks. */
bool anonymous_calls_need_read_index(struct node *node, const struct call *call);
/* Whether the command's entry must be marked as `is_unverified` (coord/gap/protected_since.h). */
bool anonymous_calls_need_mark(const struct node *node, const struct call *call);

#endif
