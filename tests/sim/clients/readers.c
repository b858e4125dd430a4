/* Readers of events, as clients of whichever node they come to: each goes on at another one when its stream
 * ends, since the last revision that it has whole.
 *
 * What they are told is compared, byte by byte, with the history that the judge's replica has: the next event
 * of those that they asked for, and no other. So a gap, a repetition, or an event that was not committed is
 * found at once. In the end all must have come to what clients were told. One seed in four has readers; the
 * first reads everything, the others draw what they ask for. */
#include "tests/sim/clients/clients.h"

#include "base/check.h"
#include "coord/coord.h"
#include "coord/wall_time.h"
#include "coord/watch/watch.h"

#include <stdio.h>

enum { READERS = 3, SEEDS_PER_READING = 4 };

struct reader {
    struct listener listener;
    struct call *wants; /* the first request of its kind; NULL: it thinks of another one */
    struct arena arena;
    struct watch_request request; /* in the arena */
    bool begun;                   /* it knows from which revision on it is told */
    uint64_t last;                /* all up to it was told */
    size_t told;                  /* events of the revision behind it */
    uint64_t next_ms;
};

static struct reader readers[READERS];
static bool compared;

static bool has_readers(void)
{
    return world.seed % SEEDS_PER_READING == 0;
}

/* --- what is to come --- */

static bool wants(const struct reader *reader, const struct event *event)
{
    const struct slice *types = reader->request.types.items;
    bool wanted = reader->request.types.count == 0;
    for (size_t i = 0; i < reader->request.types.count; i++) wanted |= slice_is(types[i], event->kind->name);
    return wanted && watch_scope_holds(&reader->request.scopes[0], event->path);
}

/* The next one that it is to be told of; NULL: none. */
static const struct event *expected(struct reader *reader, struct arena *arena, bool *more)
{
    struct event *events;
    for (uint64_t at = reader->last; (events = events_next(judge_rows(), arena, at)); at = events->revision) {
        const struct event *found = NULL;
        size_t nth = 0;
        for (const struct event *event = events; event; event = event->link.next) {
            if (!wants(reader, event)) continue;
            if (nth == reader->told) found = event;
            *more = nth++ > reader->told;
        }
        if (found) return found;
        if (reader->told) sim_fail("revision %llu is told twice", (unsigned long long)events->revision);
        reader->last = events->revision; /* nothing in it for this reader */
    }
    return NULL;
}

/* With times of day, which the node may have known otherwise a while ago. False: there is no such text. */
static bool show(const struct event *event, bool more, struct arena *arena, size_t nth, struct buffer *text)
{
    uint64_t ahead_ms;
    struct event shown = *event;
    if (!judge_time_ahead(nth, &ahead_ms)) return false;
    void *data = shown.shape ? record_copy(shown.shape, shown.data, arena, NULL, NULL) : NULL;
    if (data) wall_time_show(shown.shape, data, ahead_ms);
    shown.time_ms += ahead_ms;
    shown.data = data;
    text->size = 0;
    stream_event(&shown, event->kind->name, more, STREAM_NDJSON, text);
    return true;
}

static void judge_event(struct reader *reader, struct slice line)
{
    struct arena arena = {0};
    struct buffer text = {0};
    struct slice right = {0};
    bool more = false;
    const struct event *event = expected(reader, &arena, &more);
    for (size_t nth = 0; event && !slice_equal(line, right) && show(event, more, &arena, nth, &text); nth++)
        right = slice_of(text.data, text.size - 1);
    if (!event || !slice_equal(line, right))
        sim_fail("c%u is told %.*s; what comes next is %.*s", reader->listener.who, SLICE_ARGS(line),
                 SLICE_ARGS(right));
    reader->told = more ? reader->told + 1 : 0;
    if (!more) reader->last = event->revision;
    buffer_free(&text);
    arena_free(&arena);
    compared = true;
}

static void judge_bookmark(struct reader *reader, uint64_t revision)
{
    struct arena arena = {0};
    bool more;
    const struct event *event = reader->begun ? expected(reader, &arena, &more) : NULL;
    if (reader->told || (event && event->revision <= revision))
        sim_fail("c%u is told that it has everything up to %llu, but not what happened at %llu",
                 reader->listener.who, (unsigned long long)revision, (unsigned long long)event->revision);
    if (!reader->begun || revision > reader->last) reader->last = revision;
    reader->begun = true;
    arena_free(&arena);
}

static void take_line(struct listener *listener, struct slice line)
{
    struct reader *reader = (struct reader *)(void *)listener;
    unsigned long long revision;
    char more[8], type[32], text[160];
    snprintf(text, sizeof text, "%.*s", SLICE_ARGS(line));
    if (sscanf(text, "{\"revision\":%llu,\"more\":%7[a-z],\"type\":\"%31[a-z_]", &revision, more, type) != 3)
        sim_fail("no event: %s", text);
    if (strcmp(type, "reset") == 0) sim_fail("the history is gone");
    if (strcmp(type, "end") == 0) return;
    if (strcmp(type, "bookmark") == 0)
        judge_bookmark(reader, revision);
    else if (reader->begun)
        judge_event(reader, line);
    else
        mark(MARK_INITIAL_STATE_TOLD);
}

/* --- coming and going --- */

static void ended(struct listener *listener)
{
    struct reader *reader = (struct reader *)(void *)listener;
    reader->told = 0;
    reader->next_ms = world.now_ms + draw(1500);
}

static void think_again(struct reader *reader)
{
    static const struct memory nothing;
    static const char *const names[] = {"watch", "watch", "election.observe"};
    if (reader->wants) call_free(reader->wants);
    arena_reset(&reader->arena);
    reader->request = (struct watch_request){0};
    reader->wants = reader == readers
                        ? make_call("watch", "")
                        : generator_call_to(&nothing, operation_by_name(slice_text(names[draw(3)])));
    if (!reader->wants) return;
    reader->wants->request.operation->watch(&reader->arena, reader->wants->request.args, &reader->request);
    reader->begun = reader == readers || (!reader->request.initial && draw(2));
    reader->last = reader == readers ? 0 : judge_draw_revision();
}

static void open_stream(struct reader *reader)
{
    bool again = reader->wants && (reader == readers || draw(4));
    reader->next_ms = world.now_ms + 100;
    if (!again) think_again(reader);
    if (!reader->wants || reader->request.refusal.size) return;
    struct call *call = call_again(reader->wants);
    call->request.since_given = reader->begun;
    call->request.since = reader->last;
    listener_open(&reader->listener, call);
}

void readers_open(void)
{
    for (size_t i = 0; has_readers() && i < READERS; i++) {
        readers[i] = (struct reader){.listener = {.who = new_name(), .line = take_line, .ended = ended}};
        listener_add(&readers[i].listener);
    }
}

uint64_t readers_next_ms(void)
{
    uint64_t next_ms = UINT64_MAX;
    for (size_t i = 0; has_readers() && i < READERS; i++)
        if (!readers[i].listener.reading && readers[i].next_ms < next_ms) next_ms = readers[i].next_ms;
    return next_ms;
}

void readers_step(void)
{
    for (size_t i = 0; has_readers() && i < READERS; i++) {
        struct reader *reader = &readers[i];
        if (!reader->listener.reading && world.now_ms >= reader->next_ms)
            open_stream(reader);
        else if (reader->listener.reading && !world.calm && draw(3000) == 0)
            listener_close(&reader->listener);
    }
}

bool readers_arrived(void)
{
    for (size_t i = 0; has_readers() && i < READERS; i++)
        if (readers[i].last < world.acked) return false;
    return true;
}

void readers_end(void)
{
    if (!readers_arrived()) sim_fail("a reader does not come to what clients were told");
    if (compared) mark(MARK_EVENTS_COMPARED);
}
