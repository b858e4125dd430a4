/* Judges counters, latches and barriers by what they tell, in the order of the log, never by their rows: what
 * is counted goes on from where it was; a latch opens at 0; all who go on together have come together, as
 * many as the barrier is for, none twice, and when one dies nobody waits on. (Work that is done once is a
 * grant: ledger.c.) */
#include "tests/sim/judges/ledger.h"
#include "tests/sim/judges/model.h"
#include "coord/level.h"

#include <stdio.h>

typedef unsigned long long number;

static uint64_t told(const struct event *event, const char *name)
{
    return view_number(event->kind->kept, event->data, name);
}

/* Returns whether the event deletes a counter or a latch. It may expire only once the time that its previous
 * event announced has come. */
static bool is_deleted(struct model *model, const struct event *event, uint64_t time_ms)
{
    bool expired = strcmp(event->kind->name, "expired") == 0;
    bool deleted = expired || strcmp(event->kind->name, "deleted") == 0;
    if (expired && (!model->until_ms || time_ms < model->until_ms))
        sim_fail("%s expires at %llu instead of %llu", model->path, (number)time_ms, (number)model->until_ms);
    if (!expired && model->until_ms && time_ms >= model->until_ms && level_of(judge_rows()) >= 8)
        sim_fail("%s is changed after it has expired", model->path);
    model->until_ms = deleted ? 0 : told(event, "expires");
    return deleted;
}

static void counter_event(struct model *model, const struct event *event, uint64_t time_ms)
{
    bool deleted = is_deleted(model, event, time_ms);
    uint64_t from = told(event, deleted ? "value" : "previous");
    if (from != model->value)
        sim_fail("%s goes on from %lld, but was %lld", model->path, (long long)from, (long long)model->value);
    model->value = deleted ? 0 : told(event, "value");
    mark(MARK_COUNTED);
}

static void latch_event(struct model *model, const struct event *event, uint64_t time_ms)
{
    const char *name = event->kind->name;
    uint64_t left = told(event, "count");
    bool down = strcmp(name, "down") == 0, opened = strcmp(name, "opened") == 0;
    if ((down && left >= model->value) || (opened && left) || (down && !left))
        sim_fail("%s: %s at %llu, after %llu", model->path, name, (number)left, (number)model->value);
    model->value = is_deleted(model, event, time_ms) ? 0 : left;
    if (opened) mark(MARK_LATCH_OPENED);
}

static void barrier_event(struct model *model, const struct event *event, uint64_t index)
{
    uint64_t token = told(event, "token");
    if (strcmp(event->kind->name, "broken") == 0) {
        mark(MARK_BARRIER_BROKEN);
        model->broken = index;
    }
    if (token == model->token) return;
    if (model->token && model->token != told(event, "ended") && model->token != told(event, "broken"))
        sim_fail("%s begins round %llu before %llu is over", model->path, (number)token,
                 (number)model->token);
    if (token < model->token)
        sim_fail("%s: round %llu after %llu", model->path, (number)token, (number)model->token);
    model->token = token;
    model->parties = told(event, "parties");
    model->inside = 0;
}

/* Who is let in belongs to the newest round, and there are not more than it is for. */
static void barrier_answer(const struct answer *answer)
{
    char path[LEDGER_NAME];
    struct slice name = view_text(answer->shape, answer->data, "name");
    int size = snprintf(path, sizeof path, "/barriers/%.*s", SLICE_ARGS(name));
    struct model *model = model_at(slice_of(path, (size_t)size));
    uint64_t token = view_number(answer->shape, answer->data, "token");
    if (token != model->token || ++model->inside > model->parties)
        sim_fail("%s lets number %llu of %llu in, with token %llu of %llu", model->path,
                 (number)model->inside, (number)model->parties, (number)token, (number)model->token);
    if (answer->to_index < model->broken && token > model->broken)
        sim_fail("%s: who waited when one died was not told, but let in by round %llu", model->path,
                 (number)token);
    if (model->inside == model->parties && model->parties > 1) mark(MARK_BARRIER_OPENED);
}

void judge_small_entry(const struct apply *apply)
{
    for (const struct event *event = apply->events.first; event; event = event->link.next) {
        const char *primitive = event->primitive->name;
        if (strcmp(primitive, "counter") == 0) counter_event(model_at(event->path), event, apply->time_ms);
        if (strcmp(primitive, "latch") == 0) latch_event(model_at(event->path), event, apply->time_ms);
        if (strcmp(primitive, "barrier") == 0) barrier_event(model_at(event->path), event, apply->index);
    }
    for (const struct answer *answer = apply->answers.first; answer; answer = answer->link.next) {
        const struct asked *asked = ledger_asked_at(answer->to_index);
        if (asked && strcmp(asked->operation->name, "barrier.enter") == 0 && !answer->replayed &&
            answer->outcome == OUTCOME_CREATED)
            barrier_answer(answer);
    }
}
