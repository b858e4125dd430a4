/* See read_index.h. */
#include "coordd/node/request/read_index.h"

#include "coordd/node/context.h"
#include "coordd/node/request/reads/question_ttls.h"

void read_index_add_call(struct node *node, struct call *call)
{
    if (call->work.operation->kind == OPERATION_RENEWAL)
        question_renewal_add(node, call);
    else
        question_read_add(node, call);
}

void read_index_add_calls(struct node *node, struct call_chain calls)
{
    CHAIN_EACH (call, &calls, link) read_index_add_call(node, call);
    question_ttls_add_all(node);
}

void read_index_send(struct node *node)
{
    renewals_review_pause(node);
    if (node_open_term(node) && !node->leader.term) known_ttls_turn(node);
    questions_send(node, node->request.renewals.pause_until_ms);
}

void read_index_respond(struct node *node)
{
    question_ttls_add_all(node);
    questions_serve(node);
    question_ttls_add_all(node);
}

bool read_index_reject(struct node *node, enum outcome outcome, const char *detail, bool all)
{
    struct question_failure failure = {.outcome = outcome, .detail = detail, .ends_all = all};
    questions_fail(node, &failure);
    return failure.drops_hold;
}
