/* See postponed.h. */
#include "coordd/node/request/postponed.h"

#include "coordd/node/context.h"

void postponed_add(struct node *node, struct call *call)
{
    struct postponed *postponed = &node->request.postponed;
    if (!postponed->first) postponed->end = &postponed->first;
    call->next = NULL;
    *postponed->end = call;
    postponed->end = &call->next;
}

struct call *postponed_remove(struct node *node, uint64_t number)
{
    struct postponed *postponed = &node->request.postponed;
    struct call **at = &postponed->first;
    while (*at && (*at)->number != number) at = &(*at)->next;
    struct call *call = *at;
    if (!call) return NULL;
    *at = call->next;
    if (!call->next) postponed->end = at;
    return call;
}

struct call *postponed_take_all(struct node *node)
{
    struct call *calls = node->request.postponed.first;
    node->request.postponed.first = NULL;
    return calls;
}
