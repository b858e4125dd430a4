/* See question_read.h. */
#include "coordd/node/request/reads/question_read.h"

#include "base/min_max.h"
#include "coord/access/access.h"
#include "coord/primitive/group/rows/heartbeats.h"
#include "coordd/node/context.h"
#include "coordd/node/request/doubts.h"
#include "coordd/node/request/reads/question_leases.h"
#include "coordd/peers/peers.h"
#include "coordd/watch/watch.h"

_Static_assert(FORWARDED_RESULT_MAX + 64 * 1024 <= PEERS_FRAME_MAX, "a result must fit into a frame");

/* --- what the three kinds share --- */

/* A change of the cluster names its member, so it must not run long after its client has given up: a different
 * node may have that name by then. Without a leader, is_overdue ends the wait. */
static bool drop_if_unwanted(struct node *node, struct question *question)
{
    struct call *call = question->call;
    if (call_is_read(call)) return reads_drop_abandoned(node, call);
    if (call->work.operation->kind != OPERATION_CLUSTER) return false;
    bool overdue = !node->leader.unknown_since_ms && node->now_ms >= question_deadline_ms(node, question);
    if (!overdue && !call->abandoned) return false;
    pending_refuse(node->pending, call, OUTCOME_STARTING, NO_SESSION_DETAIL);
    return true;
}

static bool is_overdue(struct node *node, struct question *question)
{
    bool can_serve = !node->leader.unknown_since_ms && !session_is_late(node);
    return !can_serve && node->now_ms >= question_deadline_ms(node, question);
}

static void fail(struct node *node, struct question *question, struct question_failure *failure)
{
    pending_refuse(node->pending, question->call, failure->outcome, failure->detail);
}

/* --- an access check --- */

static bool serve_check(struct node *node, struct question *question)
{
    struct call *call = question->call;
    if (jwt_callers_retry(node, call) || authorize_reject(node, call) || doubts_reject(node, call))
        return true;
    call->work.needs_fresh_check = false;
    call->work.admitted = true;
    node_run_again(node);
    postponed_add(node, call); /* The call is submitted again in the next turn. */
    return true;
}

static const struct question_kind check_kind = {
    .size = sizeof(struct lease_question),
    .wait = CALL_AWAITS_READ_ROUND,
    .serve_in_round = serve_check,
    .send = lease_question_send,
    .receive_reply = lease_question_receive_and_cache,
    .serve_confirmed = serve_check,
    .end_early = drop_if_unwanted,
    .is_overdue = is_overdue,
    .fail = fail,
};

/* --- a read of the local state --- */

/* Requests the TTLs that the response will probably need, which saves a second round. */
static void predict_leases(struct node *node, struct question *question)
{
    struct apply apply;
    struct list leases = {0};
    if (call_is_read(question->call) && known_ttls_may_predict(node) &&
        reads_preview(node, question->call, &apply))
        leases = known_ttls_predict(node, apply.answers.first);
    lease_question_set(lease_question_of(question), leases, false);
    arena_reset(&node->arena);
}

/* Rejects a min_revision that the leader has not reached either, instead of waiting for it. */
static bool serve_read(struct node *node, struct question *question)
{
    struct call *call = question->call;
    uint64_t reached = question->state == QUESTION_IN_ROUND ? node->status.last_index : question->index;
    if (jwt_callers_retry(node, call)) return true;
    if (call->request.min_revision <= node->apply.index) {
        reads_add(node, call, true);
        return true;
    }
    if (call->request.min_revision <= reached) return false;
    pending_reply(node->pending, call, &(struct answer){.outcome = OUTCOME_MIN_REVISION_AHEAD},
                  node->apply.index);
    return true;
}

static const struct question_kind read_kind = {
    .size = sizeof(struct lease_question),
    .wait = CALL_AWAITS_READ_ROUND,
    .serve_in_round = serve_read,
    .prepare_frame = predict_leases,
    .send = lease_question_send,
    .receive_reply = lease_question_receive_and_cache,
    .serve_confirmed = serve_read,
    .end_early = drop_if_unwanted,
    .is_overdue = is_overdue,
    .fail = fail,
};

/* --- a query that only the leader can run --- */

struct leader_query {
    struct question question;
    size_t bytes; /* SENT: the size that the window assumed. CONFIRMED: the size of the response. */
    struct answer *response; /* CONFIRMED */
};

static struct leader_query *query_of(struct question *question)
{
    return CONTAINER_OF(question, struct leader_query, question);
}

static size_t expected_bytes(const struct node *node)
{
    size_t bytes = node->request.forwarding.response_bytes;
    return bytes ? bytes : FORWARDED_RESULT_MAX / 4;
}

/* The responses to the outstanding queries must fit into the link's queue. */
static bool admit_query(struct node *node, struct question *question, struct question_window *window)
{
    if (node->leader.term) return true;
    size_t limit = node_is_crowded(node) ? 0 : 1 + FORWARDED_RESULT_MAX / expected_bytes(node);
    bool fits = window->queries++ < limit;
    window->is_full |= !fits && question->state == QUESTION_QUEUED;
    return fits;
}

static bool serve_query_here(struct node *node, struct question *question)
{
    return heartbeats_ready(node->heartbeats) && serve_read(node, question);
}

static void prepare_query(struct node *node, struct question *question)
{
    query_of(question)->bytes = expected_bytes(node);
}

static bool send_query(struct node *node, struct question *question)
{
    const struct call_work *work = &question->call->work;
    struct wire_call wire = {.number = question->number,
                             .code = work->operation->code,
                             .args = node_encode_args(node, work->operation, work->args)};
    node_send(node, node->status.leader, WIRE_CALL, &wire);
    return false;
}

/* The leader does not know the caller, so this node checks the permission, in a state as new as the response. */
static bool deliver_response(struct node *node, struct question *question)
{
    struct call *call = question->call;
    struct apply apply;
    struct answer answer;
    question_begin_read(node, &apply);
    apply.caller = call->work.caller;
    bool admitted = access_admits(&apply, call->work.operation, call->work.args);
    if (admitted) CHAIN_APPEND(&apply.answers, query_of(question)->response, link);
    if (!admitted)
        pending_reply(node->pending, call, apply.answers.first, node->apply.index);
    else if (call->request.min_revision > question->index)
        pending_refuse(node->pending, call, OUTCOME_MIN_REVISION_AHEAD, "");
    else if (!watches_keep(node->watches, call, &apply, &answer))
        pending_reply(node->pending, call, &answer, question->index);
    arena_reset(&node->arena);
    return true;
}

static const struct question_kind query_kind = {
    .size = sizeof(struct leader_query),
    .wait = CALL_AWAITS_READ_ROUND,
    .admit = admit_query,
    .serve_in_round = serve_query_here,
    .prepare_frame = prepare_query,
    .send = send_query,
    .serve_confirmed = deliver_response,
    .end_early = drop_if_unwanted,
    .is_overdue = is_overdue,
    .fail = fail,
};

static bool has_room_for_response(struct node *node)
{
    size_t bytes = 0;
    CHAIN_EACH (question, &node->request.questions.all, link)
        if (question->kind == &query_kind && question->state == QUESTION_CONFIRMED)
            bytes += query_of(question)->bytes;
    return bytes < FORWARDED_RESULT_MAX && !node_is_crowded(node);
}

/* After small responses, the window admits hundreds of queries. If theirs turn out to be large, those that find no
 * room are discarded, and the queries are sent again through the corrected window. */
bool question_read_receive(struct node *node, const struct wire_answer *wire)
{
    struct leader_query *query = question_find(node, &query_kind, wire->number);
    if (!query) return false;
    size_t size = wire->data.size + 8192;
    node->request.forwarding.response_bytes = larger(size, node->request.forwarding.response_bytes * 7 / 8);
    if (size > 2 * query->bytes && !has_room_for_response(node)) {
        question_restart(node, &query->question);
    } else if ((query->response = question_decode_response(&query->question, wire))) {
        query->bytes = size;
        question_confirm(node, &query->question, wire->revision);
    }
    return true;
}

void question_read_add(struct node *node, struct call *call)
{
    const struct question_kind *kind =
        call->work.operation->flags & OPERATION_AT_LEADER ? &query_kind : &read_kind;
    question_add(node, call->work.needs_fresh_check ? &check_kind : kind, call);
}
