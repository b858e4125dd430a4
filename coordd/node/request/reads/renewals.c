/* See renewals.h. */
#include "coordd/node/request/reads/renewals.h"

#include "base/check.h"
#include "coord/access/access.h"
#include "coord/activity.h"
#include "coord/primitive/group/transitions/heartbeats_hear.h"
#include "coord/lease/lease_clock.h"
#include "coordd/process/clock.h"
#include "coordd/node/context.h"
#include "coordd/node/leader/contacts.h"
#include "coordd/node/request/pending.h"
#include "coordd/node/time/entry_time.h"
#include "coordd/node/wire.h"

void renewals_classify(struct question *question, const struct call *call)
{
    question->is_single_renewal = call->request.size < BATCH_BYTES_MIN;
    question->batch_bytes = question->is_single_renewal ? 0 : call->request.size;
}

void renewals_begin_turn(struct node *node, uint64_t busy_ms)
{
    struct renewals *renewals = &node->request.renewals;
    memset(renewals->until_us, 0, sizeof renewals->until_us);
    /* A turn of the pause starts no new one, so reads continue even if all turns are long. */
    if (renewals->pause_until_ms) {
        if (node->now_ms >= renewals->pause_until_ms) renewals->pause_until_ms = 0;
    } else if (busy_ms >= LONG_TURN_MS) {
        renewals->delayed_ms = node->now_ms;
        renewals->pause_until_ms = node->now_ms + (busy_ms < PAUSE_MS_MAX ? busy_ms : PAUSE_MS_MAX);
    }
}

void renewals_review_pause(struct node *node)
{
    struct renewals *renewals = &node->request.renewals;
    if (!renewals->pause_until_ms) return;
    CHAIN_EACH (at, &node->request.questions.all, link)
        if (at->is_single_renewal && at->arrived_ms <= renewals->delayed_ms) return;
    renewals->pause_until_ms = 0;
}

bool renewals_postpone(struct node *node, const struct question *question, enum batch_phase phase)
{
    uint64_t *until_us = &node->request.renewals.until_us[phase];
    if (!question->batch_bytes) return false;
    if (node->request.renewals.pause_until_ms) return true;
    if (!*until_us) {
        *until_us = steady_us() + BATCH_BUDGET_US;
        return false;
    }
    if (steady_us() < *until_us) return false;
    node_run_again(node);
    return true;
}

bool renewals_admit(struct node *node, struct question *question, struct question_window *window)
{
    if (!question->batch_bytes) return true;
    bool fits = window->batch_bytes < BATCH_WINDOW_BYTES;
    window->batch_bytes += question->batch_bytes;
    window->is_full |= window->batch_bytes >= BATCH_WINDOW_BYTES;
    return question->state == QUESTION_QUEUED && fits && !renewals_postpone(node, question, BATCH_BEGIN);
}

bool renewals_await_batch(const struct node *node, uint64_t by_ms)
{
    CHAIN_EACH (at, &node->request.questions.all, link)
        if (at->batch_bytes && at->arrived_ms <= by_ms) return true;
    return false;
}

void renewals_collect(const struct node *node, const struct call *call, struct apply *apply)
{
    apply->caller = call->work.caller;
    activity_begin(&(struct activity){.kind = ACTIVITY_RENEWAL,
                                      .apply = apply,
                                      .operation = call->work.operation,
                                      .args = call->work.args,
                                      .address = call->request.address});
    if (!authorize_applies(node, apply->caller) ||
        access_admits(apply, call->work.operation, call->work.args))
        call->work.operation->renews(apply, call->work.args);
    activity_end();
}

void renewals_find_leases(struct node *node, struct lease_question *request, const struct call *call)
{
    struct apply apply;
    question_begin_read(node, &apply);
    renewals_collect(node, call, &apply);
    size_t count = apply.answers.first ? 0 : apply.renewal_count;
    uint64_t *leases = arena_alloc(apply.arena, count * sizeof *leases);
    struct slice *notes = arena_alloc(apply.arena, count * sizeof *notes);
    bool has_notes = false;
    for (size_t i = 0; i < count; i++) {
        leases[i] = apply.renewals[i].lease;
        notes[i] = apply.renewals[i].note;
        has_notes |= notes[i].size > 0;
    }
    lease_question_set(request, (struct list){leases, count}, !apply.answers.first);
    if (has_notes) lease_question_set_notes(request, notes);
    arena_reset(&node->arena);
}

void renewals_announce(struct node *node, struct question *question)
{
    struct lease_question *request = lease_question_of(question);
    if (!request->renews) return;
    request->announced = arena_alloc(&question->arena, request->count * sizeof *request->announced);
    for (size_t i = 0; i < request->count; i++)
        request->announced[i] = contacts_add_renewal(node, request->leases[i]);
}

/* A single node has no followers to announce renewals to, so it does not look up their leases in advance. */
void renewals_prepare_round(struct node *node, struct lease_question *request, const struct call *call)
{
    if (!node_is_alone(node)) renewals_find_leases(node, request, call);
    renewals_announce(node, &request->question);
}

bool renewals_may_renew(struct node *node, struct lease_question *request, size_t position, uint64_t lease)
{
    bool requested = request->renews && position < request->count && request->leases[position] == lease;
    if (requested && request->announced[position]) return true;
    if (lease_clock_state(node->leases, lease) == LEASE_GONE) return true; /* The renewal will fail. */
    if (node_is_alone(node)) return contacts_add_renewal(node, lease);
    question_repeat_round(node, &request->question);
    return false;
}

bool renewals_await_entry(struct node *node, uint64_t lease, uint64_t arrived_ms)
{
    bool is_checkpointed = lease_clock_hear(node->leases, lease, arrived_ms);
    if (is_checkpointed && lease_clock_any_heard(node->leases)) node_run_again(node);
    return is_checkpointed || lease_clock_state(node->leases, lease) == LEASE_EXPIRING;
}

static bool any_is_delayed(struct node *node, const struct apply *apply, uint64_t arrived_ms)
{
    bool waits = false;
    for (size_t i = 0; i < apply->renewal_count; i++)
        waits |= renewals_await_entry(node, apply->renewals[i].lease, arrived_ms);
    return waits;
}

/* Reads take their time from this node's wall clock, which can differ from the entry time by a second.
 * Workers derive a deadline from a renewal, so it uses the leader's entry time, on which the timers run.
 * `time_ms` is 0 if that time is unknown. */
static const struct answer *respond(const struct node *node, const struct call *call, struct apply *apply,
                                    uint64_t time_ms)
{
    uint64_t applied_ms = state_mark(node->contents.state).time_ms;
    if (time_ms) apply->time_ms = time_ms > applied_ms ? time_ms : applied_ms;
    activity_begin(&(struct activity){.kind = ACTIVITY_RENEWAL,
                                      .apply = apply,
                                      .operation = call->work.operation,
                                      .args = call->work.args,
                                      .address = call->request.address});
    call->work.operation->renewed(apply, call->work.args, apply->renewals, apply->renewal_count);
    activity_end();
    CHECK(apply->answers.first);
    return apply->answers.first;
}

const struct answer *renewals_run(struct node *node, struct lease_question *request, const struct call *call,
                                  bool counted)
{
    struct apply apply;
    question_begin_read(node, &apply);
    renewals_collect(node, call, &apply);
    if (apply.answers.first) return apply.answers.first;
    for (size_t i = 0; i < apply.renewal_count; i++)
        if (!renewals_may_renew(node, request, i, apply.renewals[i].lease)) return NULL;
    if (any_is_delayed(node, &apply, call->work.arrived_ms)) return NULL;
    for (size_t i = 0; i < apply.renewal_count; i++) {
        struct renewal *renewal = &apply.renewals[i];
        renewal->renewed = lease_clock_renew(node->leases, renewal->lease, call->work.arrived_ms);
        if (counted) continue;
        node->view.renewals += renewal->renewed;
        /* Only group heartbeats carry a note. */
        node->view.heartbeats += renewal->renewed && renewal->note.size;
        if (renewal->renewed)
            heartbeats_hear(node->heartbeats, renewal->lease, call->work.arrived_ms, renewal->note);
    }
    return respond(node, call, &apply, entry_time_known_ms(node));
}

const struct answer *renewals_complete(struct node *node, const struct lease_question *request)
{
    const struct call *call = request->question.call;
    struct apply apply;
    question_begin_read(node, &apply);
    renewals_collect(node, call, &apply);
    if (apply.answers.first) return apply.answers.first;
    bool same = request->renews && apply.renewal_count == request->count;
    for (size_t i = 0; same && i < request->count; i++) {
        same = apply.renewals[i].lease == request->leases[i];
        apply.renewals[i].renewed = request->remaining_ms[i] != 0;
    }
    return same ? respond(node, call, &apply, request->time_ms) : NULL;
}

/* This is step 3 in lib/coord/lease/README.md. */
bool renewals_serve_remote(struct node *node, struct lease_question *request)
{
    uint64_t arrived_ms = request->question.arrived_ms;
    bool waits = false;
    for (size_t i = 0; request->renews && i < request->count; i++)
        if (!renewals_may_renew(node, request, i, request->leases[i])) return false;
    for (size_t i = 0; request->renews && i < request->count; i++)
        waits |= renewals_await_entry(node, request->leases[i], arrived_ms);
    if (waits) return false;
    for (size_t i = 0; i < request->count; i++) {
        bool holds = !request->renews || lease_clock_renew(node->leases, request->leases[i], arrived_ms);
        node->view.renewals += request->renews && holds;
        node->view.heartbeats += request->renews && holds && request->notes && request->notes[i].size;
        if (request->renews && holds)
            heartbeats_hear(node->heartbeats, request->leases[i], arrived_ms,
                            request->notes ? request->notes[i] : slice_of(NULL, 0));
        request->remaining_ms[i] =
            holds ? lease_clock_remaining(node->leases, request->leases[i], node->saved_ms) : 0;
    }
    return true;
}
