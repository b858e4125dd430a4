#include "coordd/node/request/access/denied_waits.h"

#include "base/check.h"
#include "coord/access/access_later.h"
#include "coord/wall_time.h"
#include "coordd/process/clock.h"
#include "coordd/node/context.h"
#include "coordd/node/request/pending.h"
#include "coordd/node/request/writes/proposals.h"

enum { WAITS_PER_TURN = 256, TURN_BUDGET_US = 2000 };

static bool is_denial(enum outcome outcome)
{
    return outcome == OUTCOME_UNAUTHENTICATED || outcome == OUTCOME_FORBIDDEN;
}

/* Returns the error that the call would get as a new request, in the arena of `check`, or NULL. */
static const struct answer *denial_of(struct apply *check, const struct call *call)
{
    check->caller = access_stored_caller(check->arena, call->work.caller);
    return access_admits(check, call->work.operation, call->work.args) ? NULL : check->answers.first;
}

static void note_expiry(struct denied_waits *waits, const struct identity *identity)
{
    uint64_t expires_ms = identity && !identity->unknown ? identity->jwt_expires_ms : 0;
    if (expires_ms && (!waits->jwt_expires_ms || expires_ms < waits->jwt_expires_ms))
        waits->jwt_expires_ms = expires_ms;
}

/* --- responses --- */

/* The wait was ended early, so it must not appear to have timed out. That would happen if the rights came
 * back before the cancellation was applied, or if the leader's clock is behind. */
static void explain(struct node *node, const struct apply *apply, struct answer *answer)
{
    struct call *call = pending_call_at(node->pending, answer->to_index);
    struct apply check;
    if (!call) return;
    if (is_denial(call->response.outcome)) {
        *answer = (struct answer){.link = answer->link,
                                  .to_index = answer->to_index,
                                  .outcome = call->response.outcome,
                                  .detail = call->response.detail};
    } else if (is_denial(answer->outcome) && !answer->detail.size) {
        apply_begin(&check, node->rows, &call->arena, apply->index, apply->term, apply->time_ms);
        const struct answer *denial = denial_of(&check, call);
        if (denial && denial->outcome == answer->outcome) answer->detail = denial->detail;
    }
}

void denied_waits_applied(struct node *node, const struct apply *apply)
{
    for (struct answer *answer = apply->answers.first; answer; answer = answer->link.next)
        if (outcome_facts(answer->outcome)->status >= 400) explain(node, apply, answer);
    const struct call *call = pending_call_at(node->pending, apply->index);
    if (!call || !call->request.wait_ms || !call_has_jwt(call)) return;
    struct apply check;
    apply_begin(&check, node->rows, apply->arena, apply->index, apply->term, apply->time_ms);
    check.caller = call->work.caller;
    note_expiry(&node->request.denied_waits, access_identity(&check));
}

/* --- searching --- */

static void check_wait(struct node *node, struct call *call, uint64_t time_ms)
{
    struct apply check;
    apply_begin(&check, node->rows, &node->arena, node->apply.index, 0, time_ms);
    enum outcome refusal = access_wait_refusal(&check, call->work.index);
    if (refusal) {
        const struct answer *denial = denial_of(&check, call);
        call->response.outcome = refusal;
        if (denial && denial->outcome == refusal)
            call->response.detail = arena_copy(&call->arena, denial->detail);
        proposals_add_own(node, operation_wait_cancel,
                          &(struct wait_cancel_args){.index = call->work.index, .reason = END_TIMEOUT});
    } else if (call_has_jwt(call)) {
        check.caller = call->work.caller;
        note_expiry(&node->request.denied_waits, access_identity(&check));
    }
    arena_reset(&node->arena);
}

/* Returns the entry index of the first wait at or after `index`, or 0. */
static uint64_t wait_from(struct rows *rows, uint64_t index)
{
    struct key from = key_of(KEY_WAIT);
    struct slice key, value;
    key_number(&from, index);
    if (!rows_next(rows, &from, 1, &key, &value)) return 0;
    key = slice_skip(key, 1);
    CHECK(take_u64be(&key, &index));
    return index;
}

static void search(struct node *node, struct denied_waits *waits)
{
    uint64_t time_ms = node_read_time_ms(node), until_us = steady_us() + TURN_BUDGET_US;
    for (size_t i = 0; i < WAITS_PER_TURN && waits->next && steady_us() < until_us; i++) {
        uint64_t index = wait_from(node->rows, waits->next);
        struct call *call = index ? pending_call_at(node->pending, index) : NULL;
        if (call && !is_denial(call->response.outcome)) check_wait(node, call, time_ms);
        waits->next = index ? index + 1 : 0;
    }
    node_run_again(node);
}

void denied_waits_rights_changed(struct node *node)
{
    node->request.denied_waits.wanted = true;
}

void denied_waits_tick(struct node *node)
{
    struct denied_waits *waits = &node->request.denied_waits;
    if (waits->jwt_expires_ms &&
        node_read_time_ms(node) + wall_time_ahead_ms(node->rows) >= waits->jwt_expires_ms) {
        waits->jwt_expires_ms = 0;
        waits->wanted = true;
    }
    if (waits->wanted && !waits->next) {
        waits->wanted = false;
        waits->next = node->request.authorization.on && pending_waiting(node->pending);
    }
    if (waits->next) search(node, waits);
}
