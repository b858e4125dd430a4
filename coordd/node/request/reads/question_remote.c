/* See question_remote.h. */
#include "coordd/node/request/reads/question_remote.h"

#include "coord/primitive/group/rows/heartbeats.h"
#include "coordd/node/context.h"
#include "coordd/node/request/reads/delegation.h"
#include "coordd/node/time/entry_time.h"

/* --- a read index, with leases to renew or report --- */

struct remote_leases {
    struct lease_question request;
    uint64_t from, number;
};

static bool serve_leases(struct node *node, struct question *question)
{
    struct remote_leases *remote = CONTAINER_OF(question, struct remote_leases, request.question);
    struct lease_question *request = &remote->request;
    if (!renewals_serve_remote(node, request)) return false;
    struct wire_read_index_reply reply = {remote->number,
                                          node->apply.index,
                                          {request->remaining_ms, request->count},
                                          entry_time_known_ms(node)};
    node_send(node, remote->from, request->renews ? WIRE_RENEWAL_REPLY : WIRE_READ_INDEX_REPLY, &reply);
    return true;
}

static const struct question_kind leases_kind = {
    .size = sizeof(struct remote_leases),
    .is_remote = true,
    .prepare_round = renewals_announce,
    .serve_in_round = serve_leases,
};

/* The number of leases is not limited, because a transaction's response can name a hundred thousand. They
 * take less space in the request than in that response, so the request fits into a frame. */
void question_remote_leases(struct node *node, uint64_t from, const struct wire_read_index *wire)
{
    if (!node->leader.term) return;
    struct remote_leases *remote = question_add(node, &leases_kind, NULL);
    remote->from = from;
    remote->number = wire->number;
    remote->request.question.is_single_renewal = wire->renews;
    lease_question_set(&remote->request, wire->leases, wire->renews);
    if (wire->notes.count && wire->notes.count == wire->leases.count)
        lease_question_set_notes(&remote->request, wire->notes.items);
}

/* --- a delegated renewal --- */

struct remote_renewal {
    struct lease_question request;
    uint64_t from, number;
    const struct call *call;
    bool counted;
};

static void prepare_renewal(struct node *node, struct question *question)
{
    struct remote_renewal *remote = CONTAINER_OF(question, struct remote_renewal, request.question);
    renewals_prepare_round(node, &remote->request, remote->call);
}

static bool serve_renewal(struct node *node, struct question *question)
{
    struct remote_renewal *remote = CONTAINER_OF(question, struct remote_renewal, request.question);
    if (renewals_postpone(node, question, BATCH_COMPLETE)) return false;
    const struct answer *answer = renewals_run(node, &remote->request, remote->call, remote->counted);
    if (answer) delegation_respond(node, remote->from, remote->number, remote->call->work.operation, answer);
    arena_reset(&node->arena);
    return answer;
}

static const struct question_kind renewal_kind = {
    .size = sizeof(struct remote_renewal),
    .is_remote = true,
    .admit = renewals_admit,
    .prepare_round = prepare_renewal,
    .serve_in_round = serve_renewal,
};

void question_remote_renewal(struct node *node, uint64_t from, const struct wire_renew *wire)
{
    if (!node->leader.term) return;
    struct remote_renewal *remote = question_add(node, &renewal_kind, NULL);
    struct question *question = &remote->request.question;
    remote->from = from;
    remote->number = wire->number;
    remote->counted = wire->counted;
    remote->call = delegation_decode(node, from, wire, &question->received);
    if (remote->call)
        renewals_classify(question, remote->call);
    else
        question_end(node, question);
}

/* --- a forwarded query --- */

struct remote_query {
    struct question question;
    uint64_t from, number;
    const struct operation *operation;
    void *args;
};

static bool serve_query(struct node *node, struct question *question)
{
    const struct remote_query *remote = CONTAINER_OF(question, struct remote_query, question);
    if (suspension_covers(node, remote->operation, remote->args)) {
        struct wire_answer wire = {.number = remote->number,
                                   .outcome = OUTCOME_OPERATION_SUSPENDED,
                                   .revision = node->apply.index,
                                   .detail = SLICE(SUSPENDED_AT_LEADER_DETAIL)};
        node_send(node, remote->from, WIRE_ANSWER, &wire);
        return true;
    }
    if (!heartbeats_ready(node->heartbeats)) return false;
    reads_add_remote(node, remote->from, remote->number, remote->operation, remote->args,
                     &question->received);
    return true;
}

static const struct question_kind query_kind = {
    .size = sizeof(struct remote_query),
    .is_remote = true,
    .serve_in_round = serve_query,
};

static bool has_query(const struct node *node, uint64_t from, uint64_t number)
{
    CHAIN_EACH (question, &node->request.questions.all, link) {
        if (question->kind != &query_kind) continue;
        const struct remote_query *remote = CONTAINER_OF(question, struct remote_query, question);
        if (remote->from == from && remote->number == number) return true;
    }
    return reads_has_remote(node, from, number);
}

void question_remote_query(struct node *node, uint64_t from, const struct operation *operation,
                           const struct wire_call *wire)
{
    if (!node->leader.term || operation->kind != OPERATION_QUERY || has_query(node, from, wire->number))
        return;
    struct remote_query *remote = question_add(node, &query_kind, NULL);
    struct arena *arena = &remote->question.received;
    remote->from = from;
    remote->number = wire->number;
    remote->operation = operation;
    remote->args = arena_alloc(arena, operation->args->size);
    if (!record_decode(operation->args, remote->args, arena_copy(arena, wire->args), arena))
        question_end(node, &remote->question);
}
