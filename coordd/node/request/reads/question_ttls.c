/* See question_ttls.h. */
#include "coordd/node/request/reads/question_ttls.h"

#include "coordd/node/context.h"
#include "coordd/node/request/pending.h"
#include "coordd/node/request/reads/question_leases.h"

struct ttl_question {
    struct lease_question request;
    struct unresolved *response;
};

static struct ttl_question *ttls_of(struct question *question)
{
    return CONTAINER_OF(question, struct ttl_question, request.question);
}

static bool resolve(struct node *node, const struct ttl_question *ttls)
{
    pending_resolve(node->pending, ttls->response, ttls->request.remaining_ms);
    return true;
}

static bool serve_in_round(struct node *node, struct question *question)
{
    struct lease_question *request = lease_question_of(question);
    for (size_t i = 0; i < request->count; i++)
        request->remaining_ms[i] = lease_clock_remaining(node->leases, request->leases[i], node->saved_ms);
    return resolve(node, ttls_of(question));
}

static bool serve_confirmed(struct node *node, struct question *question)
{
    lease_question_age(node, lease_question_of(question));
    return resolve(node, ttls_of(question));
}

static bool serve_from_cache(struct node *node, struct question *question)
{
    const struct ttl_question *ttls = ttls_of(question);
    return question->state != QUESTION_CONFIRMED && !node->leader.term &&
           known_ttls_find(node, ttls->response, ttls->request.remaining_ms) && resolve(node, ttls);
}

/* A command was executed, so its response must not be a failure. */
static void fail(struct node *node, struct question *question, struct question_failure *failure)
{
    failure->drops_hold |= question->call->work.hold != NULL;
    pending_refuse(node->pending, question->call, OUTCOME_OUTCOME_UNKNOWN, failure->detail);
}

static const struct question_kind ttl_kind = {
    .size = sizeof(struct ttl_question),
    .wait = CALL_AWAITS_TTLS,
    .serve_in_round = serve_in_round,
    .send = lease_question_send,
    .receive_reply = lease_question_receive,
    .serve_confirmed = serve_confirmed,
    .end_early = serve_from_cache,
    .fail = fail,
};

void question_ttls_add_all(struct node *node)
{
    struct unresolved_chain all = pending_unresolved(node->pending);
    CHAIN_EACH (response, &all, link) {
        struct ttl_question *ttls = question_add(node, &ttl_kind, response->call);
        ttls->response = response;
        lease_question_set(&ttls->request, (struct list){(void *)response->leases, response->count}, false);
        if (serve_from_cache(node, &ttls->request.question))
            question_end(node, &ttls->request.question);
        else
            node_run_again(node);
    }
}
