/* Streams on their way out. The node sends chunks in parcels; each stream has a queue of them, and h2o has
 * one write of it under way at a time. The node bounds the queue: it sends no more than the credit that it
 * gets back for what was taken.
 *
 * A stream outlives its request when the client goes away: it is freed when the node has let go of it too.
 *
 * What streams hold is attached to the node's session. The node ends them before that can be over; when its
 * thread hangs, they end here, by the time that it last showed. */
#include "api/http/http.h"

#include "base/check.h"
#include "base/memory.h"

#include <errno.h>
#include <malloc.h>
#include <sys/timerfd.h>
#include <unistd.h>

enum {
    PIECES_PER_SEND = 16,
    STREAMS_PER_PASS = 256,
    CREDIT_BYTES = 16 * 1024,
    CREDIT_BYTES_AT_REST = 4 * 1024,
    CROWD = 1024
};

struct stream {
    h2o_generator_t generator; /* first: h2o hands it back */
    struct loop *loop;
    struct request *request; /* NULL: the client is gone */
    uint64_t number;         /* of its call: its name in notices */
    enum stream_form form;
    struct slice warning; /* in the request's pool */
    bool answered;        /* the node has said that it begins */
    bool started;         /* the head is sent */
    bool last;            /* the node has let go of it: what is queued is all */
    bool closing;         /* the client closed its side: nothing more is sent */
    bool holds;           /* something, as long as it is open */
    bool lost;            /* that may be over: what is queued is all, whatever the node sends */
    struct chunk **queue;
    size_t first, count, capacity, in_flight;
    uint64_t uncredited;
};

static void notify(const struct stream *stream, enum notice_kind kind, uint64_t bytes)
{
    struct notice *notice = memory_new(sizeof *notice);
    *notice = (struct notice){.kind = kind, .number = stream->number, .bytes = bytes};
    mailbox_notify(stream->loop->api->mailbox, notice);
}

/* --- life --- */

struct stream *stream_new(struct loop *loop, uint64_t number, enum stream_form form, struct slice warning)
{
    struct stream *stream = memory_new(sizeof *stream);
    stream->loop = loop;
    stream->number = number;
    stream->form = form;
    stream->warning = warning;
    loop->stream_count++;
    if (loop->stream_count > loop->streams_high) loop->streams_high = loop->stream_count;
    metric_set(&loop->metrics->streams, loop->stream_count);
    return stream;
}

static void drop_pieces(struct stream *stream, size_t count)
{
    for (size_t i = 0; i < count; i++) chunk_release(stream->queue[stream->first + i]);
    stream->first += count;
    stream->count -= count;
    if (stream->count) return;
    stream->first = stream->capacity = 0;
    free(stream->queue);
    stream->queue = NULL;
}

/* The allocator keeps what a crowd has left: it is told to give it back, a few times while a crowd goes. */
static void trim_memory(struct loop *loop)
{
    if (loop->streams_high < CROWD || loop->stream_count > loop->streams_high / 2) return;
    loop->streams_high = loop->stream_count;
    malloc_trim(0);
}

void stream_free(struct stream *stream)
{
    struct loop *loop = stream->loop;
    drop_pieces(stream, stream->count);
    free(stream);
    loop->stream_count--;
    metric_set(&loop->metrics->streams, loop->stream_count);
    trim_memory(loop);
}

/* --- out --- */

static void give_credit(struct stream *stream)
{
    uint64_t enough = stream->count ? CREDIT_BYTES : CREDIT_BYTES_AT_REST;
    if (stream->last || stream->uncredited < enough) return;
    notify(stream, NOTICE_CREDIT, stream->uncredited);
    stream->uncredited = 0;
}

struct reply stream_reply(enum stream_form form)
{
    return (struct reply){.status = 200, .type = stream_encoders[form].content_type, .live = true};
}

static void start(struct stream *stream)
{
    struct reply reply = stream_reply(stream->form);
    reply.warning = stream->warning;
    stream->started = true;
    send_head(stream->loop, stream->request->req, &reply, SIZE_MAX, &stream->generator);
}

/* What can be sent now. With FINAL, h2o ends the request: then it calls on_dispose, and nothing else. */
static void pump(struct stream *stream)
{
    h2o_iovec_t pieces[PIECES_PER_SEND];
    size_t count = stream->closing ? 0 : stream->count, size = 0;
    bool final = stream->closing || ((stream->last || stream->lost) && count <= PIECES_PER_SEND);
    if (!stream->answered || stream->in_flight || (!count && !final)) return;
    h2o_req_t *req = stream->request->req;
    if (count > PIECES_PER_SEND) count = PIECES_PER_SEND;
    for (size_t i = 0; i < count; i++) {
        struct chunk *chunk = stream->queue[stream->first + i];
        pieces[i] = h2o_iovec_init(chunk->bytes, chunk->size);
        size += chunk->size;
    }
    if (!stream->started) start(stream);
    if (final && stream->loop->draining) req->http1_is_persistent = 0;
    stream->in_flight = count ? count : 1;
    count_sent(stream->request->connection, size);
    flight_send(stream->request->connection, req, pieces, count,
                final ? H2O_SEND_STATE_FINAL : H2O_SEND_STATE_IN_PROGRESS);
}

static void on_proceed(h2o_generator_t *generator, h2o_req_t *req)
{
    struct stream *stream = (struct stream *)generator;
    (void)req;
    for (size_t i = 0; i < stream->in_flight; i++)
        stream->uncredited += stream->queue[stream->first + i]->size;
    drop_pieces(stream, stream->in_flight);
    stream->in_flight = 0;
    give_credit(stream);
    pump(stream);
}

static void push(struct stream *stream, struct chunk *chunk)
{
    if (stream->first + stream->count == stream->capacity) {
        if (stream->first) {
            memmove(stream->queue, stream->queue + stream->first, stream->count * sizeof(struct chunk *));
            stream->first = 0;
        }
        if (stream->count == stream->capacity) {
            stream->capacity = stream->capacity ? stream->capacity * 2 : 2;
            stream->queue = memory_resize(stream->queue, stream->capacity * sizeof(struct chunk *));
        }
    }
    chunk_hold(chunk);
    stream->queue[stream->first + stream->count++] = chunk;
}

static void take(struct stream *stream, struct chunk *chunk, bool last)
{
    stream->last |= last;
    if (!stream->request) {
        if (last) stream_free(stream);
        return;
    }
    if (chunk && !stream->lost) push(stream, chunk);
    pump(stream);
}

void stream_take(struct loop *loop, struct stream_batch *parcels)
{
    *loop->parcels_end = parcels;
    while (*loop->parcels_end) loop->parcels_end = &(*loop->parcels_end)->next;
    stream_proceed(loop);
}

static void drop_parcel(struct loop *loop)
{
    struct stream_batch *parcel = loop->parcels;
    loop->parcels = parcel->next;
    if (!loop->parcels) loop->parcels_end = &loop->parcels;
    loop->parcel_taken = 0;
    stream_batch_free(parcel);
}

/* Each write takes some 10 us: what goes to thousands leaves in slices, and others are served between. The
 * loop wakes itself for the next one. */
void stream_proceed(struct loop *loop)
{
    for (size_t left = STREAMS_PER_PASS; loop->parcels && left;) {
        struct stream_batch *parcel = loop->parcels;
        for (; left && loop->parcel_taken < parcel->count; left--)
            take(parcel->streams[loop->parcel_taken++], parcel->chunk, parcel->last);
        if (loop->parcel_taken == parcel->count) drop_parcel(loop);
    }
    if (loop->parcels) inbox_wake(&loop->inbox);
}

void stream_forget(struct loop *loop)
{
    while (loop->parcels) drop_parcel(loop);
}

/* --- browsers --- */

static bool says(const h2o_req_t *req, const h2o_token_t *header, struct slice value, bool whole)
{
    ssize_t at = h2o_find_header(&req->headers, header, -1);
    if (at < 0) return false;
    struct slice sent = slice_of(req->headers.entries[at].value.base, req->headers.entries[at].value.len);
    return whole ? slice_equal(sent, value) : slice_starts_with(sent, value);
}

/* So the HTML standard and its readers have it. Libraries in other programs send the first two at most, and
 * fetch() in a page the first and the last. */
bool is_event_source(const h2o_req_t *req)
{
    return says(req, H2O_TOKEN_ACCEPT, SLICE("text/event-stream"), true) &&
           says(req, H2O_TOKEN_CACHE_CONTROL, SLICE("no-cache"), true) &&
           says(req, H2O_TOKEN_USER_AGENT, SLICE("Mozilla/"), false);
}

/* Streams end with "no leader", too: whoever reads events understands it as one. */
static bool is_put_off(const h2o_req_t *req, enum outcome outcome)
{
    bool events = says(req, H2O_TOKEN_ACCEPT, SLICE("text/event-stream"), true);
    return is_event_source(req) || (outcome == OUTCOME_NO_LEADER && events);
}

bool stream_put_off(struct loop *loop, h2o_req_t *req, enum outcome outcome, struct slice detail)
{
    const struct outcome_facts *facts = problem_facts(outcome);
    if (!facts->retryable || !is_put_off(req, outcome)) return false;
    struct reply reply = stream_reply(STREAM_SSE);
    reply.close = outcome == OUTCOME_SHUTTING_DOWN;
    loop->scratch.size = 0;
    buffer_add_text(&loop->scratch, "retry: 1000\n");
    stream_control("end", loop_view(loop)->applied, false, detail.size ? detail : slice_text(facts->title),
                   STREAM_SSE, &loop->scratch);
    send_reply(loop, req, &reply, buffer_slice(&loop->scratch));
    return true;
}

/* --- streams that hold something --- */

static __thread struct {
    size_t count;        /* of this thread's loop, those with a client */
    h2o_socket_t *alarm; /* a timer for all of them; NULL: there are none */
} holding;

static void set_alarm(struct loop *loop)
{
    uint64_t at_ms = loop_view(loop)->held_until_ms;
    if (!at_ms) at_ms = 1;
    struct itimerspec at = {.it_value = {(time_t)(at_ms / 1000), (long)(at_ms % 1000) * 1000000}};
    if (timerfd_settime(h2o_socket_get_fd(holding.alarm), TFD_TIMER_ABSTIME, &at, NULL))
        fatal("timerfd: %s", strerror(errno));
}

static void lose(struct stream *stream)
{
    struct buffer text = {0};
    stream_control("lost", loop_view(stream->loop)->applied, false,
                   SLICE("this node hangs: what was held may be another's by now"), stream->form, &text);
    struct chunk *chunk = chunk_new(buffer_slice(&text));
    buffer_free(&text);
    push(stream, chunk);
    chunk_release(chunk);
    stream->lost = true;
    pump(stream);
}

static void on_alarm(h2o_socket_t *socket, const char *error)
{
    struct loop *loop = socket->data;
    uint64_t times;
    (void)error;
    if (read(h2o_socket_get_fd(socket), &times, sizeof times) < 0 && errno != EAGAIN && errno != EINTR)
        fatal("timerfd: %s", strerror(errno));
    if (loop_now_ms(loop) < loop_view(loop)->held_until_ms) {
        set_alarm(loop);
        return;
    }
    for (struct connection *connection = loop->connections, *next; connection; connection = next) {
        next = connection->next;
        struct stream *stream = connection->held ? connection->held->stream : NULL;
        if (stream && stream->holds && !stream->last && !stream->lost) lose(stream);
    }
}

static void open_alarm(struct loop *loop)
{
    int timer = timerfd_create(CLOCK_BOOTTIME, TFD_NONBLOCK | TFD_CLOEXEC);
    if (timer < 0) return; /* the kernel has no descriptor left */
    holding.alarm = h2o_evloop_socket_create(loop->evloop, timer, H2O_SOCKET_FLAG_DONT_READ);
    holding.alarm->data = loop;
    h2o_socket_read_start(holding.alarm, on_alarm);
}

static void hold(struct stream *stream)
{
    stream->holds = true;
    holding.count++;
    if (!holding.alarm) open_alarm(stream->loop);
    if (holding.alarm)
        set_alarm(stream->loop);
    else
        lose(stream); /* nothing would end it in time */
}

static void let_go(struct stream *stream)
{
    stream->holds = false;
    if (--holding.count || !holding.alarm) return;
    h2o_socket_close(holding.alarm);
    holding.alarm = NULL;
}

/* --- what happens to its request --- */

void stream_begin(struct stream *stream, struct request *request)
{
    stream->generator = (h2o_generator_t){on_proceed, NULL};
    stream->request = request;
    stream->answered = true;
    if (request->route->operation->flags & OPERATION_WAITS) hold(stream);
    pump(stream);
}

/* The node has begun to feed it, or will, and nobody is there. */
void stream_lost(struct stream *stream)
{
    stream->request = NULL;
    if (stream->holds) let_go(stream);
    drop_pieces(stream, stream->count);
    if (stream->last)
        stream_free(stream);
    else
        notify(stream, NOTICE_GONE, 0);
}

void stream_close(struct stream *stream)
{
    stream->request->req->http1_is_persistent = 0;
    stream->closing = true;
    pump(stream);
}
