/* Calls that cannot proceed yet, for example because the cluster feature level is about to rise. Each turn
 * submits them again, in their order of arrival (requests_retry_postponed). */
#ifndef COORDD_NODE_REQUEST_POSTPONED_H
#define COORDD_NODE_REQUEST_POSTPONED_H

#include "api/call/mailbox.h"

struct node;

/* A struct of zeroes is an empty queue. */
struct postponed {
    struct call_chain calls;
};

void postponed_add(struct node *node, struct call *call);
void postponed_remove(struct node *node, struct call *call);
struct call_chain postponed_take_all(struct node *node);

#endif
