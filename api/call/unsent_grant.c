/* See unsent_grant.h. */
#include "api/call/unsent_grant.h"

#include "api/call/call_internal.h"
#include "coord/grant/grant.h"
#include "coord/txn/txn.h"

struct call *unsent_grant_keep(struct call *call)
{
    const struct guarded_args *guard = call->request.guard;
    if ((guard && guard->retry_key.size) || call->request.read_only ||
        outcome_facts(call->response.outcome)->status >= 300 || !grant_may_need_undo(call->request.operation))
        return NULL;
    struct call *kept = call_new();
    struct arena empty = kept->arena;
    *kept = (struct call){.arena = call->arena,
                          .number = call->number,
                          .request = call->request,
                          .response = call->response,
                          .work = call->work};
    call->arena = empty;
    return kept;
}

void unsent_grant_undo(struct dispatcher *dispatcher, struct call *call)
{
    metric_add(&dispatcher->metrics->undelivered, 1);
    notify_node(dispatcher,
                &(struct notice){.kind = NOTICE_UNDELIVERED, .number = call->number, .call = call});
}
