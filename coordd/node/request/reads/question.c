/* See question.h. */
#include "coordd/node/request/reads/question.h"

#include "base/check.h"
#include "base/memory.h"
#include "base/min_max.h"
#include "coordd/node/cluster/distance.h"
#include "coordd/node/context.h"

#include <stdlib.h>

/* --- one question --- */

void *question_add(struct node *node, const struct question_kind *kind, struct call *call)
{
    CHECK(kind->size >= sizeof(struct question) && (!call || kind->fail));
    struct question *question = memory_new(kind->size);
    question->kind = kind;
    question->number = ++node->request.questions.last_number;
    question->call = call;
    question->arrived_ms = call ? call->work.arrived_ms : node->now_ms;
    if (call) call->work.wait = kind->wait;
    CHAIN_APPEND(&node->request.questions.all, question, link);
    return question;
}

void question_end(struct node *node, struct question *question)
{
    if (node->request.questions.holds_back) node_run_again(node);
    CHAIN_REMOVE(&node->request.questions.all, question, link);
    map_remove(&node->request.questions.sent, question->number);
    arena_free(&question->received);
    arena_free(&question->arena);
    free(question);
}

void *question_find(const struct node *node, const struct question_kind *kind, uint64_t number)
{
    struct question *question = map_get(&node->request.questions.sent, number);
    return question && question->kind == kind ? question : NULL;
}

void question_confirm(struct node *node, struct question *question, uint64_t index)
{
    CHECK(question->state == QUESTION_SENT);
    map_remove(&node->request.questions.sent, question->number);
    question->state = QUESTION_CONFIRMED;
    question->index = index;
    question->confirmed_ms = node->request.questions.replied_ms = node->now_ms;
}

void question_restart(struct node *node, struct question *question)
{
    map_remove(&node->request.questions.sent, question->number);
    question->state = QUESTION_QUEUED;
    question->number = ++node->request.questions.last_number;
    arena_free(&question->received);
}

void question_repeat_round(struct node *node, struct question *question)
{
    CHECK(question->state == QUESTION_IN_ROUND);
    question->state = QUESTION_QUEUED;
    node_run_again(node);
}

uint64_t question_deadline_ms(const struct node *node, const struct question *question)
{
    return question->deadline_ms ? question->deadline_ms : question->arrived_ms + node_hold_ms(node);
}

struct answer *question_decode_response(struct question *question, const struct wire_answer *wire)
{
    const struct operation *operation = question->call->work.operation;
    struct arena *arena = &question->received;
    arena_free(arena);
    if (!outcome_exists(wire->outcome)) return NULL;
    const struct record *shape = wire->shape == WIRE_RESULT    ? operation->result
                                 : wire->shape == WIRE_REFUSAL ? operation->refusal
                                                               : NULL;
    void *data = shape ? arena_alloc(arena, shape->size) : NULL;
    struct slice bytes = arena_copy(arena, wire->data);
    if (shape && !record_decode(shape, data, bytes, arena)) return NULL;
    struct answer *answer = arena_alloc(arena, sizeof *answer);
    *answer = (struct answer){.outcome = (enum outcome)wire->outcome,
                              .shape = shape,
                              .data = data,
                              .detail = arena_copy(arena, wire->detail)};
    return answer;
}

void question_begin_read(struct node *node, struct apply *apply)
{
    struct state_mark mark = state_mark(node->contents.state);
    apply_begin(apply, node->rows, &node->arena, node->apply.index, mark.term, node_read_time_ms(node));
}

/* --- reaching the leader --- */

/* The leader waits only for the entries that were committed when the round began. Later entries are concurrent
 * with the question, so a steady stream of writes cannot delay it. */
static void open_round(struct node *node, struct question *question)
{
    question->round = raft_read(node->raft);
    question->index = raft_committed(node->raft);
    if (question->round) question->state = QUESTION_IN_ROUND;
    if (question->kind->prepare_round) question->kind->prepare_round(node, question);
}

/* A probe can also overtake a question that the leader has postponed, so the frames keep a distance. It doubles
 * for a large question. */
static void send_frame(struct node *node, struct question *question)
{
    uint64_t pause_ms = 4 * node->settings.heartbeat_ms + 2 * distance_to_peer_ms(node, node->status.leader);
    bool is_large = question->kind->send(node, question);
    question->sent_ms = node->now_ms;
    question->resend_ms = node->now_ms + pause_ms + (is_large ? node->now_ms - question->first_sent_ms : 0);
}

static void send_first_frame(struct node *node, struct question *question)
{
    CHECK(!question->kind->is_remote);
    if (question->kind->prepare_frame) question->kind->prepare_frame(node, question);
    question->state = QUESTION_SENT;
    question->first_sent_ms = node->now_ms;
    map_put(&node->request.questions.sent, question->number, question);
    send_frame(node, question);
}

void questions_send(struct node *node)
{
    struct question_window window = {0};
    node->request.questions.holds_back = node->request.renewals.pause_until_ms != 0;
    if (!node_open_term(node)) return;
    CHAIN_EACH (question, &node->request.questions.all, link) {
        bool admitted = !question->kind->admit || question->kind->admit(node, question, &window);
        bool begins = admitted && question->state == QUESTION_QUEUED;
        if (begins && node->leader.term)
            open_round(node, question);
        else if (begins)
            send_first_frame(node, question);
        else if (question->state == QUESTION_SENT && loss_probe_check(node, question->sent_ms) &&
                 node->now_ms >= question->resend_ms)
            send_frame(node, question);
    }
    node->request.questions.holds_back |= window.is_full;
}

void questions_receive_reply(struct node *node, const struct wire_read_index_reply *reply)
{
    struct question *question = map_get(&node->request.questions.sent, reply->number);
    loss_probe_receive(node, reply->number);
    if (question && question->kind->receive_reply) question->kind->receive_reply(node, question, reply);
}

void questions_restart(struct node *node)
{
    CHAIN_EACH (question, &node->request.questions.all, link) {
        question_restart(node, question);
        if (question->kind->is_remote) question_end(node, question);
    }
}

/* --- ending --- */

static bool serve(struct node *node, struct question *question)
{
    const struct question_kind *kind = question->kind;
    bool is_applied = node->apply.index >= question->index;
    if (kind->end_early && kind->end_early(node, question)) return true;
    if (question->state == QUESTION_CONFIRMED) return is_applied && kind->serve_confirmed(node, question);
    if (question->state != QUESTION_IN_ROUND) return false;
    if (question->round > raft_round_confirmed(node->raft)) return false;
    return is_applied && kind->serve_in_round(node, question);
}

void questions_serve(struct node *node)
{
    CHAIN_EACH (question, &node->request.questions.all, link)
        if (serve(node, question)) question_end(node, question);
}

/* Most questions end before this time, so their deadlines are never computed. */
static uint64_t first_check_ms(const struct node *node, const struct question *question)
{
    return question->arrived_ms + node->settings.heartbeat_ms;
}

bool questions_fail(struct node *node, enum outcome outcome, const char *detail, bool all)
{
    struct question_failure failure = {.outcome = outcome, .detail = detail, .ends_all = all};
    CHAIN_EACH (question, &node->request.questions.all, link) {
        const struct question_kind *kind = question->kind;
        if (!question->call) continue;
        bool fails = all && !(kind->survives && kind->survives(node, question, outcome));
        if (!fails && kind->is_overdue && node->now_ms >= first_check_ms(node, question))
            fails = kind->is_overdue(node, question);
        if (!fails) continue;
        kind->fail(node, question, &failure);
        question_end(node, question);
    }
    return failure.drops_hold;
}

uint64_t questions_next_ms(const struct node *node)
{
    uint64_t until_ms = UINT64_MAX;
    CHAIN_EACH (question, &node->request.questions.all, link) {
        const struct question_kind *kind = question->kind;
        uint64_t check_ms = first_check_ms(node, question);
        if (question->state == QUESTION_SENT) {
            uint64_t probe_ms = loss_probe_due_ms(node, question->sent_ms);
            until_ms = lesser(until_ms, probe_ms ? probe_ms : question->resend_ms);
        }
        if (kind->admit_at_ms) until_ms = lesser(until_ms, kind->admit_at_ms(node, question));
        if (kind->is_overdue)
            until_ms =
                lesser(until_ms, node->now_ms < check_ms ? check_ms : question_deadline_ms(node, question));
    }
    return larger(until_ms, node->now_ms + 1);
}

void questions_open(struct node *node, uint64_t last_number)
{
    node->request.questions.last_number = last_number;
}

uint64_t questions_take_number(struct node *node)
{
    return ++node->request.questions.last_number;
}

void questions_free(struct node *node)
{
    CHAIN_EACH (question, &node->request.questions.all, link) question_end(node, question);
    map_free(&node->request.questions.sent);
}
