/* The read index: what only the leader can tell, that a read is not stale, that a lease is renewed, how long
 * one still holds. A question is answered by a read round that begins after it came; on another node than the
 * leader it goes there first. Asking twice does no harm, so a question that got no answer is sent again.
 *
 * lib/coord/primitive/lease/README.md: steps 2 and 3. The conditions of a renewal are looked at again after
 * the round. */
#include "coordd/node/request/renewals.h"

#include "base/check.h"
#include "base/memory.h"
#include "base/mutant.h"
#include "coord/access.h"
#include "coord/level.h"
#include "coord/primitive/lease/lease.h"

_Static_assert(FORWARDED_RESULT_MAX + 64 * 1024 <= PEERS_FRAME_MAX, "a result must fit into a frame");
#define PASSED_ON (UINT64_C(1) << 62) /* in the numbers of calls, apart from those of cluster_admin.c */

void questions_open(struct questions *questions)
{
    questions->end = &questions->first;
}

/* What is still said to the question as it was answers it no more: it was about other leases or times. */
static void begin_anew(struct questions *questions, struct question *question)
{
    map_remove(&questions->by_number, question->number);
    if (!MUTANT(143)) question->number = ++questions->last_number;
    question->round = question->sent_ms = 0;
    question->told = false;
    question->answer = NULL;
}

static void append(struct questions *questions, struct question *question)
{
    question->next = NULL;
    *questions->end = question;
    questions->end = &question->next;
}

static struct question *add(struct node *node, enum ask_kind kind)
{
    struct question *question = memory_new(sizeof *question);
    question->kind = kind;
    question->number = ++node->questions.last_number;
    question->came_ms = node->now_ms;
    append(&node->questions, question);
    return question;
}

static void discard(struct node *node, struct question *question)
{
    map_remove(&node->questions.by_number, question->number);
    arena_free(&question->arena);
    free(question);
}

void questions_call(struct node *node, struct call *call)
{
    struct question *question = add(node, ASK_CALL);
    question->call = call;
    question->came_ms = call->arrived_ms;
}

void questions_session(struct node *node)
{
    add(node, ASK_SESSION);
}

static void begin_apply(struct node *node, struct apply *apply)
{
    struct state_mark mark = state_mark(node->contents.state);
    apply_begin(apply, node->rows, &node->arena, node->applied, mark.term, node_read_time_ms(node));
}

static void query(struct node *node, struct apply *apply, const struct operation *operation, const void *args)
{
    if ((operation->flags & OPERATION_AT_LEADER) && node->leader_term)
        apply->heartbeats = apply->heartbeats_told = node->heartbeats;
    coord_query(apply, operation, args);
}

/* It is the leader's to answer, wherever its client is. */
static bool is_for_leader(const struct question *question)
{
    return question->kind == ASK_REMOTE_CALL || (question->kind == ASK_CALL && !question->call->doubted &&
                                                 (question->call->operation->flags & OPERATION_AT_LEADER));
}

/* --- asking the leader --- */

static void want(struct question *question, const uint64_t *leases, size_t count, bool renews)
{
    arena_reset(&question->arena);
    question->renews = renews;
    question->count = count;
    question->notes = NULL;
    question->leases = arena_alloc(&question->arena, count * sizeof *question->leases);
    question->lefts_ms = arena_alloc(&question->arena, count * sizeof *question->lefts_ms);
    if (count) memcpy(question->leases, leases, count * sizeof *leases);
}

static void want_notes(struct question *question, const struct slice *notes)
{
    question->notes = arena_alloc(&question->arena, question->count * sizeof *question->notes);
    for (size_t i = 0; i < question->count; i++) question->notes[i] = arena_copy(&question->arena, notes[i]);
}

static void want_renewals(struct question *question, const struct apply *apply)
{
    uint64_t *leases = arena_alloc(apply->arena, apply->renewal_count * sizeof *leases);
    struct slice *notes = arena_alloc(apply->arena, apply->renewal_count * sizeof *notes);
    bool notes_any = false;
    for (size_t i = 0; i < apply->renewal_count; i++) {
        leases[i] = apply->renewals[i].lease;
        notes[i] = apply->renewals[i].note;
        notes_any |= notes[i].size > 0;
    }
    want(question, leases, apply->renewal_count, true);
    if (notes_any) want_notes(question, notes);
}

/* Which leases it is about, as far as this node's rows tell; the answer says whether they told right. */
static void prepare(struct node *node, struct question *question)
{
    struct apply apply;
    switch (question->kind) {
    case ASK_SESSION:
        want(question, &node->session, 1, true);
        break;
    case ASK_UNRESOLVED:
        want(question, question->unresolved->leases, question->unresolved->count, false);
        break;
    case ASK_CALL:
        want(question, NULL, 0, false);
        if (question->call->operation->kind != OPERATION_RENEWAL) break;
        begin_apply(node, &apply);
        renewals_asked(node, question->call, &apply);
        if (!apply.answers) want_renewals(question, &apply);
        arena_reset(&node->arena);
        break;
    case ASK_REMOTE:
    case ASK_REMOTE_CALL:
        break;
    }
}

static void forward(struct node *node, const struct question *question)
{
    const struct call *call = question->call;
    node->payload.size = 0;
    record_encode_at(call->operation->args, call->args, level_of(node->rows), &node->payload);
    struct slice args = arena_copy(&node->turn, buffer_slice(&node->payload));
    struct wire_call wire = {question->number | PASSED_ON, call->operation->code, args};
    node_send(node, node->status.leader, WIRE_CALL, &wire);
}

static void send_to_leader(struct node *node, struct question *question)
{
    struct wire_ask wire = {question->number,
                            question->renews,
                            {question->leases, question->count},
                            {question->notes, question->notes ? question->count : 0}};
    map_put(&node->questions.by_number, question->number, question);
    if (!question->sent_ms || MUTANT(67)) question->first_sent_ms = node->now_ms;
    question->sent_ms = node->now_ms;
    if (is_for_leader(question))
        forward(node, question);
    else
        node_send(node, node->status.leader, WIRE_READ_INDEX, &wire);
}

static uint64_t resend_ms(const struct node *node)
{
    return 4 * node->settings.heartbeat_ms;
}

/* A single node has no followers to announce renewals to, so it does not look up their leases in advance. */
static void open_round(struct node *node, struct question *question)
{
    bool renewal = question->kind == ASK_CALL && question->call->operation->kind == OPERATION_RENEWAL;
    question->round = raft_read(node->raft);
    if ((renewal || question->kind == ASK_SESSION) && !node_is_alone(node)) prepare(node, question);
    if (question->renews) renewals_announce(node, question);
}

void questions_begin(struct node *node)
{
    if (!node_open_term(node)) return;
    for (struct question *question = node->questions.first; question; question = question->next) {
        if (node->leader_term) {
            if (!question->round) open_round(node, question);
        } else if (!question->told && question->kind != ASK_REMOTE && question->kind != ASK_REMOTE_CALL) {
            if (!question->sent_ms) prepare(node, question);
            if (!question->sent_ms || node->now_ms >= question->sent_ms + resend_ms(node))
                send_to_leader(node, question);
        }
    }
}

void questions_begin_anew(struct node *node)
{
    struct question *question = node->questions.first;
    node->questions.first = NULL;
    node->questions.end = &node->questions.first;
    for (struct question *next; question; question = next) {
        next = question->next;
        begin_anew(&node->questions, question);
        if (question->kind == ASK_REMOTE || question->kind == ASK_REMOTE_CALL)
            discard(node, question); /* whoever asked asks the next leader */
        else
            append(&node->questions, question);
    }
}

void questions_told(struct node *node, const struct wire_told *told)
{
    struct question *question = map_get(&node->questions.by_number, told->number);
    if (!question || is_for_leader(question) || node->leader_term || told->lefts.count != question->count)
        return;
    map_remove(&node->questions.by_number, question->number);
    question->told = true;
    question->index = told->index;
    if (question->count)
        memcpy(question->lefts_ms, told->lefts.items, question->count * sizeof *question->lefts_ms);
}

bool questions_answered(struct node *node, const struct wire_answer *wire)
{
    if (!(wire->number & PASSED_ON)) return false;
    struct question *question = map_get(&node->questions.by_number, wire->number & ~PASSED_ON);
    if (!question || !is_for_leader(question) || node->leader_term || !outcome_exists(wire->outcome))
        return true;
    struct call *call = question->call;
    const struct record *shape = wire->shape == WIRE_RESULT    ? call->operation->result
                                 : wire->shape == WIRE_REFUSAL ? call->operation->refusal
                                                               : NULL;
    void *data = shape ? arena_alloc(&call->arena, shape->size) : NULL;
    struct slice bytes = arena_copy(&call->arena, wire->data);
    if (shape && !record_decode(shape, data, bytes, &call->arena)) return true;
    map_remove(&node->questions.by_number, question->number);
    question->answer = arena_alloc(&call->arena, sizeof *question->answer);
    *question->answer = (struct answer){.outcome = (enum outcome)wire->outcome,
                                        .shape = shape,
                                        .data = data,
                                        .detail = arena_copy(&call->arena, wire->detail)};
    question->told = true;
    question->index = wire->revision;
    return true;
}

/* What is left was counted when the leader spoke; until the answer leaves, time has passed. 1: it was
 * renewed, and that is about all. */
static void age_lefts(const struct node *node, struct question *question)
{
    uint64_t since_ms = node->saved_ms - question->first_sent_ms;
    for (size_t i = 0; i < question->count; i++) {
        uint64_t left_ms = question->lefts_ms[i];
        question->lefts_ms[i] = left_ms == 0 ? 0 : left_ms > since_ms + 1 ? left_ms - since_ms : 1;
    }
    question->first_sent_ms = node->saved_ms;
}

/* --- the leader's side --- */

/* There is no limit on the leases, since a transaction's response can name a hundred thousand. They take less
 * room in the question than in that response, so the question fits into a frame. */
void questions_receive(struct node *node, uint64_t from, const struct wire_ask *wire)
{
    if (!node->leader_term) return;
    struct question *question = add(node, ASK_REMOTE);
    question->from = from;
    question->remote_number = wire->number;
    want(question, wire->leases.items, wire->leases.count, wire->renews);
    if (wire->notes.count && wire->notes.count == wire->leases.count) want_notes(question, wire->notes.items);
}

void questions_receive_call(struct node *node, uint64_t from, const struct operation *operation,
                            const struct wire_call *wire)
{
    if (!node->leader_term || operation->kind != OPERATION_QUERY) return;
    for (const struct question *question = node->questions.first; question; question = question->next)
        if (question->kind == ASK_REMOTE_CALL && question->from == from &&
            question->remote_number == wire->number)
            return;
    struct question *question = add(node, ASK_REMOTE_CALL);
    void *args = arena_alloc(&question->arena, operation->args->size);
    question->from = from;
    question->remote_number = wire->number;
    question->operation = operation;
    question->args = args;
    if (!record_decode(operation->args, args, arena_copy(&question->arena, wire->args), &question->arena))
        question->operation = NULL;
}

static void answer_remote_call(struct node *node, struct question *question)
{
    struct apply apply;
    struct buffer data = {0};
    begin_apply(node, &apply);
    if (!question->operation) return;
    query(node, &apply, question->operation, question->args);
    const struct answer *answer = apply.answers;
    struct wire_answer wire = {.number = question->remote_number,
                               .outcome = answer->outcome,
                               .revision = node->applied,
                               .detail = answer->detail};
    if (answer->shape) {
        wire.shape = answer->shape == question->operation->result ? WIRE_RESULT : WIRE_REFUSAL;
        CHECK(wire.shape == WIRE_RESULT || answer->shape == question->operation->refusal);
        record_encode_at(answer->shape, answer->data, level_of(node->rows), &data);
        wire.data = buffer_slice(&data);
    }
    node_send(node, question->from, WIRE_ANSWER, &wire);
    buffer_free(&data);
    arena_reset(&node->arena);
}

/* Step 3 for another node's question; false while its leases wait for the log. */
static bool answer_remote(struct node *node, struct question *question)
{
    bool waits = false;
    for (size_t i = 0; question->renews && i < question->count; i++)
        if (!renewals_may_renew(node, question, i, question->leases[i])) return false;
    for (size_t i = 0; question->renews && i < question->count; i++)
        waits |= renewal_waits(node, question->leases[i], question->came_ms);
    if (waits) return false;
    for (size_t i = 0; i < question->count; i++) {
        bool holds =
            !question->renews || lease_clock_renew(node->leases, question->leases[i], question->came_ms);
        node->view.renewals += question->renews && holds;
        node->view.heartbeats += question->renews && holds && question->notes && question->notes[i].size;
        if (question->renews && holds)
            heartbeats_hear(node->heartbeats, question->leases[i], question->came_ms,
                            question->notes ? question->notes[i] : slice_of(NULL, 0));
        question->lefts_ms[i] =
            holds ? lease_clock_remaining(node->leases, question->leases[i], node->saved_ms) : 0;
    }
    struct wire_told told = {question->remote_number, node->applied, {question->lefts_ms, question->count}};
    node_send(node, question->from, WIRE_READ_INDEX_REPLY, &told);
    return true;
}

/* --- answering the clients --- */

/* A revision that the leader has not reached either is nothing to wait for. */
static bool refuse_revision(const struct node *node, const struct question *question, struct apply *apply)
{
    uint64_t reached = node->leader_term ? node->status.last_index : question->index;
    if (question->call->min_revision <= reached) return false;
    apply_answer(apply, OUTCOME_MIN_REVISION_AHEAD, NULL, NULL);
    return true;
}

static void answer_doubted(struct node *node, struct call *call)
{
    struct apply apply;
    begin_apply(node, &apply);
    apply.caller = call->caller;
    bool admits = access_admits(&apply, call->operation, call->args);
    if (!admits) pending_reply(node->pending, call, apply.answers, node->applied);
    arena_reset(&node->arena);
    if (!admits) return;
    call->doubted = false;
    call->admitted = node->hurry = true;
    levels_wait(node, call); /* it comes again with the next turn's */
}

static bool answer_call(struct node *node, struct question *question)
{
    struct call *call = question->call;
    if (jwt_callers_retry(node, call)) return true;
    if (call->doubted) {
        answer_doubted(node, call);
        return true;
    }
    if (backups_take(node, call)) return true;
    struct apply apply;
    begin_apply(node, &apply);
    apply.caller = call->caller;
    struct answer answer;
    bool renewal = call->operation->kind == OPERATION_RENEWAL;
    bool done = true, kept = false;
    if (renewal) {
        done = renewals_done(node, question, &apply);
        if (!done && !node->leader_term) {
            begin_anew(&node->questions, question);
            node->hurry = true;
        }
    } else if (call->min_revision > node->applied)
        done = refuse_revision(node, question, &apply);
    else
        query(node, &apply, call->operation, call->args);
    if (done) {
        CHECK(apply.answers);
        answer = *apply.answers;
        bool read = !renewal && call->min_revision <= node->applied;
        kept = read && watches_keep(node->watches, call, &apply, &answer);
    }
    if (done && !kept) {
        if (renewal && !node->leader_term)
            renewals_reply(node, question, &answer);
        else
            pending_reply(node->pending, call, &answer, node->applied);
    }
    arena_reset(&node->arena);
    return done;
}

static void answer_passed_on(struct node *node, struct question *question)
{
    struct call *call = question->call;
    struct apply apply;
    struct answer answer;
    begin_apply(node, &apply);
    apply.caller = call->caller;
    bool admitted =
        access_admits(&apply, call->operation, call->args); /* the leader does not know who asks */
    if (admitted) apply.answers = question->answer;
    if (!admitted)
        pending_reply(node->pending, call, apply.answers, node->applied);
    else if (call->min_revision > question->index)
        pending_refuse(node->pending, call, OUTCOME_MIN_REVISION_AHEAD, "");
    else if (!watches_keep(node->watches, call, &apply, &answer))
        pending_reply(node->pending, call, &answer, question->index);
    arena_reset(&node->arena);
}

static bool answer_one(struct node *node, struct question *question)
{
    if (!node->leader_term && question->told) age_lefts(node, question);
    if (question->answer) {
        answer_passed_on(node, question);
        return true;
    }
    switch (question->kind) {
    case ASK_CALL:
        return answer_call(node, question);
    case ASK_REMOTE:
        return answer_remote(node, question);
    case ASK_REMOTE_CALL:
        answer_remote_call(node, question);
        return true;
    case ASK_SESSION:
        if (node->leader_term && !renewals_may_renew(node, question, 0, node->session)) return false;
        if (node->leader_term && renewal_waits(node, node->session, question->came_ms)) return false;
        if (node->leader_term && lease_clock_renew(node->leases, node->session, question->came_ms))
            session_renewed(node, node->session, question->came_ms + SESSION_TTL_MS);
        if (!node->leader_term && question->lefts_ms[0])
            session_renewed(node, question->leases[0], node->saved_ms + question->lefts_ms[0]);
        return true;
    case ASK_UNRESOLVED:
        for (size_t i = 0; node->leader_term && i < question->count; i++)
            question->lefts_ms[i] = lease_clock_remaining(node->leases, question->leases[i], node->saved_ms);
        pending_resolve(node->pending, question->unresolved, question->lefts_ms);
        return true;
    }
    return true;
}

static bool is_ready(struct node *node, const struct question *question)
{
    bool reads = question->kind == ASK_CALL && question->call->operation->kind == OPERATION_QUERY;
    if (reads && node_is_crowded(node)) return false; /* its answer may be one more large one */
    if (MUTANT(60) && node->leader_term) return true;
    /* Whether something has changed since then, this node's own events tell. */
    if (question->answer && !node->admission.on && !question->call->since_given) return true;
    if (node->leader_term && is_for_leader(question) && !heartbeats_ready(node->heartbeats)) return false;
    if (node->leader_term) return question->round && question->round <= raft_round_confirmed(node->raft);
    return question->told && (MUTANT(64) || node->applied >= question->index);
}

static void take_unresolved(struct node *node)
{
    struct unresolved *unresolved = pending_unresolved(node->pending);
    for (struct unresolved *next; unresolved; unresolved = next) {
        next = unresolved->next;
        struct question *question = add(node, ASK_UNRESOLVED);
        question->unresolved = unresolved;
        want(question, unresolved->leases, unresolved->count, false);
        node->hurry = true;
    }
}

void questions_answer(struct node *node)
{
    take_unresolved(node);
    struct question *question = node->questions.first;
    node->questions.first = NULL;
    node->questions.end = &node->questions.first;
    for (struct question *next; question; question = next) {
        next = question->next;
        if (is_ready(node, question) && answer_one(node, question))
            discard(node, question);
        else
            append(&node->questions, question);
    }
    take_unresolved(node);
}

/* --- giving up --- */

void questions_gone(struct node *node, uint64_t number)
{
    for (struct question *question = node->questions.first; question; question = question->next)
        if (question->kind == ASK_CALL && question->call->number == number) question->call->last_look = true;
}

/* A renewal is refused after a third of the shortest TTL: its holder must have time to act. */
static uint64_t give_up_ms(struct node *node, struct question *question)
{
    struct apply apply;
    struct lease_row row;
    uint64_t wait_ms = node_hold_ms(node);
    begin_apply(node, &apply);
    renewals_asked(node, question->call, &apply);
    for (size_t i = 0; i < apply.renewal_count; i++)
        if (lease_get(&apply, apply.renewals[i].lease, &row) && row.ttl_ms / 3 < wait_ms)
            wait_ms = row.ttl_ms / 3;
    arena_reset(&node->arena);
    return question->came_ms + wait_ms;
}

static bool gives_up(struct node *node, struct question *question)
{
    if (question->kind != ASK_CALL) return false;
    if (node->now_ms < question->came_ms + node->settings.heartbeat_ms) return false;
    if (question->call->operation->kind == OPERATION_RENEWAL) {
        if (!question->give_up_ms) question->give_up_ms = give_up_ms(node, question);
        return node->now_ms >= question->give_up_ms;
    }
    bool able = !node->unable_since_ms && !session_is_late(node);
    return !able && node->now_ms >= question->came_ms + node_hold_ms(node);
}

void questions_refuse(struct node *node, enum outcome outcome, const char *detail, bool all)
{
    struct question *question = node->questions.first;
    node->questions.first = NULL;
    node->questions.end = &node->questions.first;
    for (struct question *next; question; question = next) {
        next = question->next;
        bool calls = question->kind == ASK_CALL || (all && question->kind == ASK_UNRESOLVED);
        if (!calls || !(all || gives_up(node, question))) {
            append(&node->questions, question);
            continue;
        }
        struct call *call = question->kind == ASK_CALL ? question->call : question->unresolved->call;
        /* An answer whose leases nobody could tell of belongs to a command that was done. */
        pending_refuse(node->pending, call, question->kind == ASK_CALL ? outcome : OUTCOME_OUTCOME_UNKNOWN,
                       detail);
        discard(node, question);
    }
}

static void earliest(uint64_t *until_ms, uint64_t at_ms)
{
    if (at_ms < *until_ms) *until_ms = at_ms;
}

uint64_t questions_next_ms(const struct node *node)
{
    uint64_t until_ms = UINT64_MAX;
    for (const struct question *question = node->questions.first; question; question = question->next) {
        if (!node->leader_term && question->sent_ms && !question->told)
            earliest(&until_ms, question->sent_ms + resend_ms(node));
        if (question->kind != ASK_CALL) continue;
        uint64_t look_ms = question->came_ms + node->settings.heartbeat_ms;
        if (node->now_ms < look_ms)
            earliest(&until_ms, look_ms);
        else
            earliest(&until_ms,
                     question->give_up_ms ? question->give_up_ms : question->came_ms + node_hold_ms(node));
    }
    return until_ms > node->now_ms ? until_ms : node->now_ms + 1;
}

void questions_free(struct questions *questions)
{
    while (questions->first) {
        struct question *question = questions->first;
        questions->first = question->next;
        arena_free(&question->arena);
        free(question);
    }
    map_free(&questions->by_number);
}
