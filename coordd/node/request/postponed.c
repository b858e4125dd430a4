/* See postponed.h. */
#include "coordd/node/request/postponed.h"

#include "coordd/node/context.h"

void postponed_add(struct node *node, struct call *call)
{
    call->work.wait = CALL_AWAITS_RETRY;
    CHAIN_APPEND(&node->request.postponed.calls, call, link);
}

void postponed_remove(struct node *node, struct call *call)
{
    CHAIN_REMOVE(&node->request.postponed.calls, call, link);
}

struct call_chain postponed_take_all(struct node *node)
{
    struct call_chain calls = {0};
    CHAIN_SPLICE(&calls, &node->request.postponed.calls, link);
    return calls;
}
