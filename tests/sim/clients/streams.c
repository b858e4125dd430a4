/* Streams on their way to clients, as the api threads take them (api/http/http_stream.c): what the node posts
 * arrives in order, when its turn has come so far, unless its process is frozen or dies before. What streams
 * hold is surely theirs until a time that the node shows; beyond it the api ends them, also while the node's
 * thread hangs. */
#include "tests/sim/clients/clients.h"

#include "base/check.h"
#include "base/memory.h"
#include "coordd/process/clock.h"
#include "tests/sim/judges/believers.h"
#include "tests/support/calls.h"

#include <stdlib.h>

enum { LISTENERS = 16, CREDIT_IN = 20 };

/* The api's end, from the call that asks for it until the node has let go of it or died. */
struct reading {
    struct listener *listener; /* NULL: nobody reads it any more */
    struct sim_node *at;
    uint64_t number, uncredited;
    bool holds, last;
    bool silent; /* its node has died, and the client has not seen the connection close */
};

struct piece { /* on its way */
    struct piece *next;
    uint64_t at_ms;
    struct reading *reading; /* NULL: the node shows until when streams hold what they hold */
    struct chunk *chunk;
    bool last;
    uint64_t held_until_ms;
};

static struct {
    struct piece *first, **end;
    uint64_t held_until_ms; /* by the node's clock */
} ways[NODES_MAX + 1];
static struct listener *listeners[LISTENERS];
static size_t listener_count;

void listener_add(struct listener *listener)
{
    CHECK(listener_count < LISTENERS);
    listeners[listener_count++] = listener;
}

static void notify(const struct reading *reading, enum notice_kind kind, uint64_t bytes)
{
    struct notice *notice = memory_new(sizeof *notice);
    *notice = (struct notice){.kind = kind, .number = reading->number, .bytes = bytes};
    mailbox_notify((struct mailbox *)reading->at, notice);
}

/* --- coming and going --- */

bool listener_open(struct listener *listener, struct call *call)
{
    struct sim_node *at = connection_node();
    if (at)
        listener_open_at(listener, at, call);
    else
        call_free(call);
    return at != NULL;
}

void listener_open_at(struct listener *listener, struct sim_node *at, struct call *call)
{
    callers_name(call);
    struct reading *reading = memory_new(sizeof *reading);
    *reading = (struct reading){.listener = listener, .at = at, .number = call->number};
    listener->reading = reading;
    listener->asked = call_again(call);
    listener->asked->number = call->number;
    listener->sent_ms = world.now_ms;
    call->request.arrived_ms = node_clock_ms(at);
    call->stream = (struct stream *)(void *)reading;
    call->request.form = STREAM_NDJSON;
    sim_trace("c%u -> %s: %s (%llu)", listener->who, at->name, call->request.operation->name,
              (unsigned long long)call->number);
    believers_ask(listener->who, listener->asked);
    mailbox_submit((struct mailbox *)at, one_call(call));
}

const struct sim_node *listener_node(const struct listener *listener)
{
    return listener->reading->at;
}

/* Its connection is closed, whoever did it. */
static void part(struct listener *listener)
{
    struct call *asked = listener->asked;
    listener->reading->listener = NULL;
    listener->reading = NULL;
    listener->asked = NULL;
    believers_left(listener->who, asked);
    listener->ended(listener);
    call_free(asked);
}

void listener_close(struct listener *listener)
{
    if (!listener->reading) return;
    struct reading *reading = listener->reading;
    if (!reading->silent) notify(reading, NOTICE_GONE, 0);
    part(listener);
    if (reading->silent) free(reading);
}

void readers_answer(struct call *call)
{
    struct reading *reading = (struct reading *)(void *)call->stream;
    struct listener *listener = reading->listener;
    sim_trace("%s answers %llu: %d", reading->at->name, (unsigned long long)call->number,
              (int)call->response.outcome);
    if (call->response.outcome != OUTCOME_OK) {
        if (listener) believers_told(listener->who, call, listener->sent_ms);
        if (listener) part(listener);
        free(reading);
    } else if (listener) {
        reading->holds = call->request.operation->flags & OPERATION_WAITS;
        coverage_note(listener->asked);
    } else { /* the node may have heard of its end before its beginning */
        notify(reading, NOTICE_GONE, 0);
    }
    call_free(call);
}

/* --- what comes --- */

static void add(struct piece piece)
{
    size_t n = sim_current->number;
    struct piece *added = memory_new(sizeof *added);
    piece.at_ms = sim_local_ms(sim_current);
    *added = piece;
    if (!ways[n].first) ways[n].end = &ways[n].first;
    *ways[n].end = added;
    ways[n].end = &added->next;
}

void mailbox_post(struct batch_chain parcels)
{
    if (sim_current->node && sim_current->node->raft) judge_applied(sim_current);
    CHAIN_EACH (parcel, &parcels, link) {
        for (size_t i = 0; i < parcel->count; i++) {
            struct reading *reading = (struct reading *)(void *)parcel->streams[i];
            if (parcel->chunk) chunk_hold(parcel->chunk);
            if (parcel->chunk && reading->holds && reading->listener)
                holders_judge(reading->listener, slice_of(parcel->chunk->bytes, parcel->chunk->size));
            add((struct piece){.reading = reading, .chunk = parcel->chunk, .last = parcel->last});
        }
        stream_batch_free(parcel);
    }
}

void mailbox_show(struct mailbox *mailbox, const struct node_view *view)
{
    (void)mailbox;
    if (view->held_until_ms != ways[sim_current->number].held_until_ms || ways[sim_current->number].first)
        add((struct piece){.held_until_ms = view->held_until_ms});
}

static void take(struct reading *reading, struct chunk *chunk, bool last)
{
    struct slice text = chunk ? slice_of(chunk->bytes, chunk->size) : (struct slice){0};
    if (reading->last) sim_fail("a stream goes on behind its end");
    reading->last = last;
    reading->uncredited += text.size;
    while (reading->listener && text.size) {
        const uint8_t *end = memchr(text.data, '\n', text.size);
        CHECK(end);
        reading->listener->line(reading->listener, slice_of(text.data, (size_t)(end - text.data)));
        text = slice_skip(text, (size_t)(end - text.data) + 1);
    }
    if (!last) return;
    if (reading->listener) part(reading->listener);
    free(reading);
}

static void arrive(size_t n)
{
    struct piece *piece = ways[n].first;
    ways[n].first = piece->next;
    if (piece->reading)
        take(piece->reading, piece->chunk, piece->last);
    else
        ways[n].held_until_ms = piece->held_until_ms;
    if (piece->chunk) chunk_release(piece->chunk);
    free(piece);
}

static bool has_ended(const struct reading *reading)
{
    for (const struct piece *piece = ways[reading->at->number].first; piece; piece = piece->next)
        if (piece->reading == reading && piece->last) return true;
    return false;
}

/* A power cut closes no connection. Clients always see it close if the node had ended the stream, or below the level
 * that has keepalives. */
static void break_connection(struct listener *listener)
{
    struct reading *reading = listener->reading;
    if (reading->silent) return;
    reading->silent = believers_has_deadline(listener->asked) && !has_ended(reading) && draw(4);
    if (reading->silent)
        mark(MARK_HOLD_NODE_DIED_SILENTLY);
    else
        part(listener);
}

/* What was under way is lost with its connections. */
void streams_node_died(struct sim_node *sim)
{
    for (size_t i = 0; i < listener_count; i++)
        if (listeners[i]->reading && listeners[i]->reading->at == sim) break_connection(listeners[i]);
    for (struct piece *piece = ways[sim->number].first, *next; piece; piece = next) {
        next = piece->next;
        if (piece->chunk) chunk_release(piece->chunk);
        free(piece);
    }
    ways[sim->number].first = NULL;
    ways[sim->number].held_until_ms = 0;
}

/* --- time --- */

static bool is_frozen(const struct sim_node *sim)
{
    return sim->paused_until_ms > world.now_ms;
}

static void lose(struct listener *listener)
{
    static const char line[] = "{\"revision\":0,\"more\":true,\"type\":\"lost\"}";
    mark(MARK_HOLD_ENDED_BY_API);
    listener->line(listener, slice_text(line));
    notify(listener->reading, NOTICE_HOLD_DROPPED, 0);
    listener_close(listener);
}

void streams_step(void)
{
    for (size_t n = 1; n <= world.node_count; n++)
        while (ways[n].first && ways[n].first->at_ms <= world.now_ms && !is_frozen(&nodes[n])) arrive(n);
    for (size_t i = 0; i < listener_count; i++) {
        struct reading *reading = listeners[i]->reading;
        if (reading && reading->silent && !believers_has_deadline(listeners[i]->asked)) {
            listener_close(listeners[i]);
            continue;
        }
        if (!reading || reading->silent || is_frozen(reading->at)) continue;
        if (reading->holds && node_clock_ms(reading->at) >= ways[reading->at->number].held_until_ms) {
            lose(listeners[i]);
        } else if (reading->uncredited && draw(CREDIT_IN) == 0) {
            notify(reading, NOTICE_CREDIT, reading->uncredited);
            reading->uncredited = 0;
        }
    }
}

/* When the node's clock shows that what streams hold may be over. */
static uint64_t alarm_ms(const struct sim_node *sim)
{
    uint64_t until_ms = ways[sim->number].held_until_ms, clock_ms = node_clock_ms(sim);
    uint64_t left_ms = until_ms > clock_ms ? until_ms - clock_ms : 0;
    uint64_t at_ms = world.now_ms + left_ms * 1000000 / (1000000 + sim->rate_ppm) + 1;
    return at_ms < sim->paused_until_ms ? sim->paused_until_ms : at_ms;
}

uint64_t streams_next_ms(void)
{
    uint64_t next_ms = UINT64_MAX;
    for (size_t n = 1; n <= world.node_count; n++) {
        const struct piece *piece = ways[n].first;
        uint64_t at_ms = piece ? piece->at_ms : UINT64_MAX;
        if (piece && at_ms < nodes[n].paused_until_ms) at_ms = nodes[n].paused_until_ms;
        if (at_ms < next_ms) next_ms = at_ms;
    }
    for (size_t i = 0; i < listener_count; i++) {
        const struct reading *reading = listeners[i]->reading;
        uint64_t at_ms = reading && reading->holds && !reading->silent ? alarm_ms(reading->at) : UINT64_MAX;
        if (at_ms < next_ms) next_ms = at_ms;
    }
    return next_ms;
}
