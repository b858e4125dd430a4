/* See question_renewal.h. */
#include "coordd/node/request/reads/question_renewal.h"

#include "base/min_max.h"
#include "coord/lease/lease.h"
#include "coordd/node/context.h"
#include "coordd/node/request/reads/delegation.h"
#include "coordd/node/request/pending.h"

/* Which node checks a follower's renewal (delegation.h). Each attempt chooses again, until the leader declines. */
enum route { ROUTE_LOCAL, ROUTE_DELEGATED, ROUTE_DECLINED };

struct client_renewal {
    struct lease_question request;
    enum route route;
    bool counted;                  /* See struct wire_renew. */
    uint64_t denied_at;            /* DECLINED: the revision at which the leader denied access, or 0. */
    const struct answer *response; /* DELEGATED and CONFIRMED: the leader's response, and its revision. */
    uint64_t revision;
};

static struct client_renewal *renewal_of(const struct question *question)
{
    return CONTAINER_OF(question, struct client_renewal, request.question);
}

/* --- beginning --- */

static bool may_delegate(const struct node *node, const struct question *question)
{
    return renewal_of(question)->route != ROUTE_DECLINED && delegation_is_possible(node, question->call);
}

/* Returns when a confirmed renewal that still waits for entries is to be delegated, or UINT64_MAX. */
static uint64_t delegate_at_ms(const struct node *node, const struct question *question)
{
    bool waits = question->state == QUESTION_CONFIRMED && node->apply.index < question->index;
    return waits && may_delegate(node, question) ? question->confirmed_ms + DELEGATION_WAIT_MS : UINT64_MAX;
}

static bool admit(struct node *node, struct question *question, struct question_window *window)
{
    struct client_renewal *renewal = renewal_of(question);
    if (node->now_ms >= delegate_at_ms(node, question)) {
        node->request.delegating.until_ms = node->now_ms + DELEGATION_MS;
        renewal->counted = renewal->request.renews;
        question_restart(node, question);
    }
    return renewals_admit(node, question, window);
}

static void prepare_round(struct node *node, struct question *question)
{
    renewals_prepare_round(node, lease_question_of(question), question->call);
}

static void prepare_frame(struct node *node, struct question *question)
{
    struct client_renewal *renewal = renewal_of(question);
    bool behind = node->now_ms < node->request.delegating.until_ms ||
                  node->status.commit_heard > node->status.last_index;
    if (renewal->route != ROUTE_DECLINED)
        renewal->route = behind && may_delegate(node, question) ? ROUTE_DELEGATED : ROUTE_LOCAL;
    /* Older rows may still admit a revoked credential, which must not keep its leases alive. */
    if (renewal->route == ROUTE_DELEGATED || node->apply.index < renewal->denied_at)
        lease_question_set(&renewal->request, (struct list){0}, false);
    else
        renewals_find_leases(node, &renewal->request, question->call);
}

static bool send_renewal(struct node *node, struct question *question)
{
    const struct client_renewal *renewal = renewal_of(question);
    if (renewal->route != ROUTE_DELEGATED) return lease_question_send(node, question);
    delegation_send(node, question->number, question->call, renewal->counted);
    return question->batch_bytes;
}

static void receive_reply(struct node *node, struct question *question,
                          const struct wire_read_index_reply *reply)
{
    if (renewal_of(question)->route != ROUTE_DELEGATED)
        lease_question_receive_and_cache(node, question, reply);
}

/* --- serving --- */

static bool serve_in_round(struct node *node, struct question *question)
{
    struct client_renewal *renewal = renewal_of(question);
    if (jwt_callers_retry(node, question->call)) return true;
    if (renewals_postpone(node, question, BATCH_COMPLETE)) return false;
    const struct answer *answer = renewals_run(node, &renewal->request, question->call, renewal->counted);
    if (answer) pending_reply(node->pending, question->call, answer, node->apply.index);
    arena_reset(&node->arena);
    return answer;
}

static void reply_with_ttls(struct node *node, const struct lease_question *request,
                            const struct answer *answer, uint64_t revision)
{
    struct lease_change *changes = arena_alloc(&node->turn, request->count * sizeof *changes);
    struct lease_change_chain chain = {0};
    for (size_t i = 0; i < request->count; i++) {
        changes[i] = (struct lease_change){.lease = request->leases[i], .ttl_ms = request->remaining_ms[i]};
        CHAIN_APPEND(&chain, &changes[i], link);
    }
    pending_reply_with_ttls(node->pending, request->question.call, answer, revision, chain.first);
}

static bool serve_confirmed(struct node *node, struct question *question)
{
    struct client_renewal *renewal = renewal_of(question);
    lease_question_age(node, &renewal->request);
    if (renewal->route == ROUTE_DELEGATED) {
        reply_with_ttls(node, &renewal->request, renewal->response, renewal->revision);
        return true;
    }
    if (jwt_callers_retry(node, question->call)) return true;
    if (renewals_postpone(node, question, BATCH_COMPLETE)) return false;
    const struct answer *answer = renewals_complete(node, &renewal->request);
    if (answer) {
        reply_with_ttls(node, &renewal->request, answer, node->apply.index);
    } else {
        question_restart(node, question);
        node_run_again(node);
    }
    arena_reset(&node->arena);
    return answer;
}

/* --- failing --- */

/* A renewal fails after a third of its shortest TTL at the latest, so that the holder has time to react. */
static uint64_t patience_ms(struct node *node, const struct lease_question *request)
{
    struct apply apply;
    struct lease_row row;
    uint64_t wait_ms = node_hold_ms(node);
    question_begin_read(node, &apply);
    if (!request->renews) renewals_collect(node, request->question.call, &apply);
    for (size_t i = 0; i < (request->renews ? request->count : apply.renewal_count); i++) {
        uint64_t lease = request->renews ? request->leases[i] : apply.renewals[i].lease;
        if (lease_get(&apply, lease, &row)) wait_ms = lesser(wait_ms, row.ttl_ms / 3);
    }
    arena_reset(&node->arena);
    return wait_ms;
}

/* Such a batch waits as long as a command would, because finding its TTLs costs half as much as renewing them. */
static bool is_queued_batch(const struct node *node, const struct question *question)
{
    return question->batch_bytes && question->state == QUESTION_QUEUED && node_open_term(node);
}

static bool is_overdue(struct node *node, struct question *question)
{
    if (is_queued_batch(node, question))
        return question->call->abandoned || node->now_ms >= question->arrived_ms + node_hold_ms(node);
    if (renewals_postpone(node, question, BATCH_COMPLETE)) return question->call->abandoned;
    if (!question->deadline_ms)
        question->deadline_ms = question->arrived_ms + patience_ms(node, lease_question_of(question));
    return node->now_ms >= question->deadline_ms;
}

static bool survives(const struct node *node, const struct question *question, enum outcome outcome)
{
    return outcome == OUTCOME_NODE_UNAVAILABLE && delegation_covers(node, question->call);
}

static void fail(struct node *node, struct question *question, struct question_failure *failure)
{
    if (!failure->ends_all && is_queued_batch(node, question))
        pending_overloaded(node->pending, question->call, RESOURCE_RENEWAL_BATCHES);
    else
        pending_refuse(node->pending, question->call, failure->outcome, failure->detail);
}

static const struct question_kind renewal_kind = {
    .size = sizeof(struct client_renewal),
    .wait = CALL_AWAITS_READ_ROUND,
    .admit = admit,
    .admit_at_ms = delegate_at_ms,
    .prepare_round = prepare_round,
    .serve_in_round = serve_in_round,
    .prepare_frame = prepare_frame,
    .send = send_renewal,
    .receive_reply = receive_reply,
    .serve_confirmed = serve_confirmed,
    .is_overdue = is_overdue,
    .survives = survives,
    .fail = fail,
};

void question_renewal_add(struct node *node, struct call *call)
{
    renewals_classify(question_add(node, &renewal_kind, call), call);
}

void question_renewal_receive(struct node *node, const struct wire_renewed *wire)
{
    struct client_renewal *renewal = question_find(node, &renewal_kind, wire->answer.number);
    if (!renewal || renewal->route != ROUTE_DELEGATED || wire->leases.count != wire->remaining_ms.count)
        return;
    struct question *question = &renewal->request.question;
    renewal->response = wire->answer.outcome ? question_decode_response(question, &wire->answer) : NULL;
    if (!renewal->response) {
        renewal->route = ROUTE_DECLINED;
        renewal->denied_at = wire->answer.revision;
        question_restart(node, question);
        return;
    }
    renewal->revision = wire->answer.revision;
    lease_question_set(&renewal->request, wire->leases, false);
    lease_question_set_ttls(&renewal->request, wire->remaining_ms);
    question_confirm(node, question, 0); /* It needs none of this node's rows. */
}

/* --- the session --- */

static void name_session(struct node *node, struct question *question)
{
    uint64_t session = node->request.session.id;
    lease_question_set(lease_question_of(question), (struct list){&session, 1}, true);
}

static void announce_session(struct node *node, struct question *question)
{
    if (!node_is_alone(node)) name_session(node, question);
    renewals_announce(node, question);
}

static bool renew_session(struct node *node, struct question *question)
{
    uint64_t session = node->request.session.id;
    if (!renewals_may_renew(node, lease_question_of(question), 0, session) ||
        renewals_await_entry(node, session, question->arrived_ms))
        return false;
    if (lease_clock_renew(node->leases, session, question->arrived_ms))
        session_renewed(node, session, question->arrived_ms + SESSION_TTL_MS);
    return true;
}

static bool note_renewed_session(struct node *node, struct question *question)
{
    struct lease_question *request = lease_question_of(question);
    lease_question_age(node, request);
    if (request->remaining_ms[0])
        session_renewed(node, request->leases[0], node->saved_ms + request->remaining_ms[0]);
    return true;
}

const struct question_kind session_question = {
    .size = sizeof(struct lease_question),
    .prepare_round = announce_session,
    .serve_in_round = renew_session,
    .prepare_frame = name_session,
    .send = lease_question_send,
    .receive_reply = lease_question_receive,
    .serve_confirmed = note_renewed_session,
};

void question_renewal_add_session(struct node *node)
{
    struct question *question = question_add(node, &session_question, NULL);
    question->is_single_renewal = true;
}
