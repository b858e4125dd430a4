/* See postponed.h. */
#include "coordd/node/request/postponed.h"

#include "coordd/node/context.h"

void postponed_add(struct node *node, struct call *call)
{
    CHAIN_APPEND(&node->request.postponed.calls, call, link);
}

struct call *postponed_remove(struct node *node, uint64_t number)
{
    CHAIN_EACH (call, &node->request.postponed.calls, link) {
        if (call->number != number) continue;
        CHAIN_REMOVE(&node->request.postponed.calls, call, link);
        return call;
    }
    return NULL;
}

struct call_chain postponed_take_all(struct node *node)
{
    struct call_chain calls = {0};
    CHAIN_SPLICE(&calls, &node->request.postponed.calls, link);
    return calls;
}
