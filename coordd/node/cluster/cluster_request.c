/* See cluster_request.h. */
#include "coordd/node/cluster/cluster_request.h"

#include "base/memory.h"

#include <stdlib.h>

void cluster_request_keep(struct cluster_request **list, struct cluster_request call)
{
    call.next = *list;
    *list = memory_new(sizeof call);
    **list = call;
}

void cluster_request_drop(struct cluster_request **at)
{
    struct cluster_request *call = *at;
    *at = call->next;
    free(call);
}

void cluster_request_sweep(struct node *node, struct cluster_request **list,
                           bool (*finish)(struct node *node, struct cluster_request *call))
{
    struct cluster_request *older = *list, **at = &older;
    *list = NULL;
    while (*at) {
        if (finish(node, *at))
            cluster_request_drop(at);
        else
            at = &(*at)->next;
    }
    *at = *list;
    *list = older;
}
