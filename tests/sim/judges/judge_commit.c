/* Judges commits, breakers and limits by events and answers in the order of the log, never by their rows:
 * what is decided or voted never changes, and nobody is told otherwise; an open breaker lets nobody through,
 * a half-open one a few; no limit gives more than its rate, and who waits goes in the order of arrival. */
#include "base/map.h"
#include "coord/lease/lease.h"
#include "tests/sim/judges/ledger.h"
#include "tests/sim/judges/model.h"

#include <stdio.h>

typedef unsigned long long number;

enum { PREPARING = 1, COMMITTED, ABORTED }; /* states of commits */
enum { CLOSED = 1, OPEN, HALF_OPEN };       /* of breakers */
enum { YES = 1 };

/* --- commits --- */

static void commit_votes(struct model *model, const struct record *shape, const void *data, uint64_t time_ms)
{
    const struct record *item = record_field(shape, SLICE("participants"))->record;
    struct list all = view_list(shape, data, "participants");
    uint64_t state = view_number(shape, data, "state");
    size_t yes = 0, no = 0;
    for (size_t i = 0; i < all.count && i < VOTERS; i++) {
        const void *one = (const char *)all.items + i * item->size;
        uint64_t vote = view_number(item, one, "vote");
        if (model->votes[i] && vote != model->votes[i]) sim_fail("%s: vote %zu has changed", model->path, i);
        if (state == PREPARING && view_bool(item, one, "done"))
            sim_fail("%s: somebody is done before it is decided", model->path);
        model->votes[i] = vote;
        yes += vote == YES;
        no += vote > YES;
    }
    if (state == COMMITTED && yes < all.count) sim_fail("%s is committed by %zu votes", model->path, yes);
    if (state == ABORTED && !no && time_ms < model->until_ms)
        sim_fail("%s is aborted for nothing", model->path);
}

static void commit_event(struct model *model, const struct event *event, uint64_t time_ms)
{
    const struct record *shape = event->kind->kept;
    uint64_t state = view_number(shape, event->data, "state");
    if (model->state > PREPARING && state != model->state)
        sim_fail("%s was decided, and is %llu now", model->path, (number)state);
    if (strcmp(event->kind->name, "began") == 0) model->until_ms = view_number(shape, event->data, "until");
    commit_votes(model, shape, event->data, time_ms);
    if (state != model->state && state > PREPARING) mark(state == COMMITTED ? MARK_COMMITTED : MARK_ABORTED);
    model->state = state;
}

/* --- breakers --- */

static void breaker_event(struct model *model, const struct event *event, uint64_t time_ms)
{
    uint64_t token = view_number(event->kind->kept, event->data, "token");
    /* A change by an operator is followed by the event "set". */
    bool by_hand = event->link.next && event->link.next->primitive == event->primitive &&
                   strcmp(event->link.next->kind->name, "set") == 0;
    if (model->held && token != model->token && !by_hand)
        sim_fail("%s is held open, but changes its state", model->path);
    model->held = view_bool(event->kind->kept, event->data, "held");
    model->state = view_number(event->kind->kept, event->data, "state");
    if (token != model->token) model->given = 0;
    if (token != model->token && model->state == OPEN) mark(MARK_BREAKER_OPENED);
    model->token = token;
    model->since_ms = time_ms;
}

static void breaker_answer(struct model *model, const struct answer *answer, uint64_t time_ms)
{
    const struct record *shape = answer->shape;
    uint64_t probes = view_number(shape, answer->data, "probes"),
             open_for_ms = view_number(shape, answer->data, "open_for_ms");
    bool closed = !model->state || model->state == CLOSED;
    if (answer->outcome != OUTCOME_OK && closed) sim_fail("%s is closed, and refuses", model->path);
    if (answer->outcome != OUTCOME_OK || closed) return;
    if (model->state == OPEN) sim_fail("%s is open, and lets somebody through", model->path);
    if (++model->given > probes * (1 + (time_ms - model->since_ms) / open_for_ms))
        sim_fail("%s lets %llu through while it is half-open", model->path, (number)model->given);
}

/* --- limits --- */

/* Tokens that are given at once, as if each were of cost 1: the time to which they were taken, in parts.
 * Those that somebody waited for come on top. */
static void limit_answer(struct model *model, const struct answer *answer, const struct apply *apply)
{
    const struct record *shape = answer->shape;
    uint64_t rate = view_number(shape, answer->data, "rate"),
             per_ms = view_number(shape, answer->data, "per_ms"),
             burst = view_number(shape, answer->data, "burst"), now = apply->time_ms * rate;
    if (answer->outcome != OUTCOME_OK) return;
    if (rate != model->rate || per_ms != model->per_ms) model->taken_to = model->waiter = 0;
    model->rate = rate;
    model->per_ms = per_ms;
    if (answer->to_index != apply->index) {
        if (answer->to_index < model->reset_index) return; /* Requests after a reset may overtake it. */
        if (answer->to_index < model->waiter)
            sim_fail("%s: %llu goes before %llu", model->path, (number)model->waiter,
                     (number)answer->to_index);
        model->waiter = answer->to_index;
        mark(MARK_LIMIT_WAITED);
        return;
    }
    model->taken_to = (model->taken_to > now ? model->taken_to : now) + per_ms;
    if (model->taken_to > now + burst * per_ms)
        sim_fail("%s gives more than %llu in %llu ms", model->path, (number)rate, (number)per_ms);
}

static void limit_event(struct model *model, const struct event *event, uint64_t index)
{
    if (strcmp(event->kind->name, "refilled") != 0) return;
    model->taken_to = 0;
    model->reset_index = index;
}

/* --- what is done when leases expire --- */

static struct map to_do; /* leases that were made with something */

static void note_lease(const struct apply *apply, const struct command *command)
{
    if (strcmp(command->operation->name, "lease.create") != 0) return;
    if (!view_list(command->operation->args, command->args, "on_expire").count) return;
    for (const struct answer *answer = apply->answers.first; answer; answer = answer->link.next)
        if (answer->outcome == OUTCOME_CREATED)
            map_put(&to_do, record_number(answer->shape, answer->data, "lease"), &to_do);
}

static void judge_on_expire(const struct apply *apply, const struct command *command)
{
    for (const struct event *event = apply->events.first; event; event = event->link.next) {
        if (event->primitive != &lease_primitive) continue;
        uint64_t lease = record_number(event->kind->kept, event->data, "lease");
        bool done = event->kind->code == LEASE_ON_EXPIRE, ended = event->kind->code == LEASE_ENDED;
        if (done && command->operation != operation_lease_expire)
            sim_fail("what lease L%llx was to do when it expires is done by %s", (number)lease,
                     command->operation->name);
        if (done) mark(MARK_DONE_ON_EXPIRE);
        if (!ended || !map_remove(&to_do, lease)) continue;
        bool expired = command->operation == operation_lease_expire;
        size_t times = 0;
        for (const struct event *other = apply->events.first; other; other = other->link.next)
            times += other->primitive == &lease_primitive && other->kind->code == LEASE_ON_EXPIRE &&
                     record_number(other->kind->kept, other->data, "lease") == lease;
        if (times != expired)
            sim_fail("what lease L%llx was to do when it expires is done %zu times", (number)lease, times);
    }
}

/* --- entries --- */

static struct model *model_of(const struct answer *answer, const char *parent)
{
    char path[LEDGER_NAME];
    int size = snprintf(path, sizeof path, "/%s/%.*s", parent,
                        SLICE_ARGS(view_text(answer->shape, answer->data, "name")));
    return model_at(slice_of(path, (size_t)size));
}

static void judge_answer(const struct apply *apply, const struct answer *answer)
{
    const struct asked *asked = ledger_asked_at(answer->to_index);
    const char *name = asked ? asked->operation->name : "";
    if (!answer->shape || answer->replayed) return;
    if (strncmp(name, "commit.", 7) == 0) {
        const struct model *model = model_of(answer, "commits");
        if (view_number(answer->shape, answer->data, "state") != model->state)
            sim_fail("%s: somebody is told another state than %llu", model->path, (number)model->state);
    }
    if (strcmp(name, "breaker.ask") == 0)
        breaker_answer(model_of(answer, "breakers"), answer, apply->time_ms);
    if (strcmp(name, "limit.take") == 0) limit_answer(model_of(answer, "limits"), answer, apply);
}

void judge_commit_entry(const struct apply *apply, const struct command *command)
{
    note_lease(apply, command);
    judge_on_expire(apply, command);
    for (const struct event *event = apply->events.first; event; event = event->link.next) {
        const char *primitive = event->primitive->name;
        if (strcmp(primitive, "commit") == 0) commit_event(model_at(event->path), event, apply->time_ms);
        if (strcmp(primitive, "breaker") == 0) breaker_event(model_at(event->path), event, apply->time_ms);
        if (strcmp(primitive, "limit") == 0) limit_event(model_at(event->path), event, apply->index);
    }
    for (const struct answer *answer = apply->answers.first; answer; answer = answer->link.next)
        judge_answer(apply, answer);
}
