/* See doubts.h. */
#include "coordd/node/request/doubts.h"

#include "coordd/node/context.h"
#include "coordd/node/request/pending.h"

bool doubts_reject(struct node *node, struct call *call)
{
    CHAIN_EACH (doubt, &call->request.doubts, link) {
        struct apply apply;
        apply_begin(&apply, node->rows, &node->arena, node->apply.index, 0, node_read_time_ms(node));
        struct slice detail = doubt_decide(doubt, &apply);
        if (detail.size) detail = arena_copy(&call->arena, detail);
        arena_reset(&node->arena);
        if (!detail.size) continue;
        call->response.field = doubt->path;
        pending_reply(node->pending, call,
                      &(struct answer){.outcome = doubt_outcome(doubt), .detail = detail}, node->apply.index);
        return true;
    }
    return false;
}
