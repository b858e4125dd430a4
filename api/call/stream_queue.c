/* The API thread's end of a stream: a queue of chunks, with at most one write in flight.
 *
 * Flow control bounds the queue. The node stops sending when too many bytes are unacknowledged, and it gets
 * credit for the bytes that the protocol has written.
 *
 * A stream can outlive its exchange, because batches that name it may still be in flight. It is freed when
 * both the client and the node are done with it.
 *
 * The grant of a hold stream is attached to the node's session. The node normally ends such streams before
 * its session can expire. If the node's thread hangs, they end here, at the time that the node published
 * last. */
#include "api/call/call_internal.h"

#include <malloc.h>

enum {
    STREAMS_PER_PASS = 256,
    CREDIT_BYTES = 16 * 1024,     /* Credit is returned in units of at least this size... */
    CREDIT_BYTES_IDLE = 4 * 1024, /* ...or of this size when the queue is empty. */
    TRIM_STREAMS_MIN = 1024,
};

struct stream {
    struct dispatcher *dispatcher;
    struct exchange *exchange; /* NULL before the node accepts the stream and after the client has gone */
    LIST_ENTRY(stream) link;   /* in dispatcher->holds or dispatcher->watches */
    bool listed;
    uint64_t number; /* of its call, which identifies the stream in notices */
    enum stream_form form;
    bool ended;     /* The node has sent its last chunk and forgotten the stream. */
    bool lost;      /* The grant may have expired, so further chunks from the node are dropped. */
    bool cancelled; /* Nothing more is written except the end. */
    bool finished;  /* The last write has begun. */
    struct chunk **queue;
    size_t first, count, capacity;
    size_t in_flight;    /* chunks at the front of the queue that the protocol is writing */
    uint64_t uncredited; /* bytes that were written but not yet reported to the node */
};

/* --- the queue --- */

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

static void pop(struct stream *stream, size_t count)
{
    for (size_t i = 0; i < count; i++) chunk_release(stream->queue[stream->first + i]);
    stream->first += count;
    stream->count -= count;
    if (stream->count) return;
    stream->first = stream->capacity = 0;
    free(stream->queue);
    stream->queue = NULL;
}

static size_t front_bytes(const struct stream *stream, size_t count)
{
    size_t size = 0;
    for (size_t i = 0; i < count; i++) size += stream->queue[stream->first + i]->size;
    return size;
}

/* --- writing --- */

/* Starts the next write if possible. The protocol may close the exchange during the write, so the caller must
 * not use the stream afterwards. */
static void flush(struct stream *stream)
{
    struct exchange *exchange = stream->exchange;
    size_t count = stream->cancelled ? 0 : stream->count;
    bool last = stream->cancelled || ((stream->ended || stream->lost) && count <= STREAM_CHUNKS_PER_WRITE);
    if (stream->in_flight || stream->finished || (!count && !last)) return;
    if (count > STREAM_CHUNKS_PER_WRITE) count = STREAM_CHUNKS_PER_WRITE;
    stream->in_flight = count;
    stream->finished = last;
    exchange_count_sent(exchange, front_bytes(stream, count));
    exchange->protocol->stream_write(exchange, count ? stream->queue + stream->first : NULL, count, last);
}

static void return_credit(struct stream *stream)
{
    if (stream->ended || stream->uncredited < (stream->count ? CREDIT_BYTES : CREDIT_BYTES_IDLE)) return;
    notify_node(
        stream->dispatcher,
        &(struct notice){.kind = NOTICE_CREDIT, .number = stream->number, .bytes = stream->uncredited});
    stream->uncredited = 0;
}

void stream_written(struct exchange *exchange)
{
    struct stream *stream = exchange->stream;
    stream->uncredited += front_bytes(stream, stream->in_flight);
    pop(stream, stream->in_flight);
    stream->in_flight = 0;
    return_credit(stream);
    flush(stream);
}

void stream_ask_progress(struct dispatcher *dispatcher, uint64_t number)
{
    notify_node(dispatcher, &(struct notice){.kind = NOTICE_PROGRESS, .number = number});
}

/* --- the life of a stream --- */

struct stream *stream_new(struct dispatcher *dispatcher, uint64_t number, enum stream_form form)
{
    struct stream *stream = memory_new(sizeof *stream);
    stream->dispatcher = dispatcher;
    stream->number = number;
    stream->form = form;
    dispatcher->stream_count++;
    if (dispatcher->stream_count > dispatcher->streams_peak)
        dispatcher->streams_peak = dispatcher->stream_count;
    metric_set(&dispatcher->metrics->streams, dispatcher->stream_count);
    return stream;
}

/* The allocator keeps the memory of closed streams. After a peak, this returns it to the system each time the
 * number of streams has halved. */
static void trim_memory(struct dispatcher *dispatcher)
{
    if (dispatcher->streams_peak < TRIM_STREAMS_MIN ||
        dispatcher->stream_count > dispatcher->streams_peak / 2)
        return;
    dispatcher->streams_peak = dispatcher->stream_count;
    malloc_trim(0);
}

void stream_free(struct stream *stream)
{
    struct dispatcher *dispatcher = stream->dispatcher;
    pop(stream, stream->count);
    free(stream);
    dispatcher->stream_count--;
    metric_set(&dispatcher->metrics->streams, dispatcher->stream_count);
    trim_memory(dispatcher);
}

static void unlist(struct stream *stream)
{
    if (stream->listed) LIST_REMOVE(stream, link);
    stream->listed = false;
}

void stream_attach(struct stream *stream, struct exchange *exchange)
{
    struct dispatcher *dispatcher = stream->dispatcher;
    stream->exchange = exchange;
    exchange->stream = stream;
    stream->listed = true;
    if (exchange->operation->flags & OPERATION_WAITS) {
        LIST_INSERT_HEAD(&dispatcher->holds, stream, link);
        dispatcher->holds_check_ms = dispatcher_view(dispatcher)->held_until_ms;
    } else {
        LIST_INSERT_HEAD(&dispatcher->watches, stream, link);
    }
    exchange->protocol->stream_begin(exchange);
}

void stream_detach(struct stream *stream)
{
    stream->exchange = NULL;
    unlist(stream);
    pop(stream, stream->count);
    if (stream->ended)
        stream_free(stream);
    else
        notify_node(stream->dispatcher, &(struct notice){.kind = NOTICE_GONE, .number = stream->number});
}

void stream_cancel(struct stream *stream)
{
    unlist(stream);
    stream->cancelled = true;
    flush(stream);
}

void streams_cancel_all(struct dispatcher *dispatcher)
{
    while (!LIST_EMPTY(&dispatcher->holds)) stream_cancel(LIST_FIRST(&dispatcher->holds));
    while (!LIST_EMPTY(&dispatcher->watches)) stream_cancel(LIST_FIRST(&dispatcher->watches));
}

/* --- batches from the node --- */

static void receive(struct stream *stream, struct chunk *chunk, bool last)
{
    stream->ended |= last;
    if (!stream->exchange) {
        if (last) stream_free(stream);
        return;
    }
    if (chunk && !stream->lost) push(stream, chunk);
    flush(stream);
}

static void drop_first_batch(struct dispatcher *dispatcher)
{
    struct stream_batch *batch = dispatcher->batches;
    dispatcher->batches = batch->next;
    if (!dispatcher->batches) dispatcher->batches_end = &dispatcher->batches;
    dispatcher->batch_position = 0;
    stream_batch_free(batch);
}

/* Each write takes about 10 microseconds. An event for thousands of streams is therefore distributed over
 * several passes, so that other clients are served in between. */
void streams_receive(struct dispatcher *dispatcher, struct stream_batch *batches)
{
    *dispatcher->batches_end = batches;
    while (*dispatcher->batches_end) dispatcher->batches_end = &(*dispatcher->batches_end)->next;
    for (size_t left = STREAMS_PER_PASS; dispatcher->batches && left;) {
        struct stream_batch *batch = dispatcher->batches;
        for (; left && dispatcher->batch_position < batch->count; left--)
            receive(batch->streams[dispatcher->batch_position++], batch->chunk, batch->last);
        if (dispatcher->batch_position == batch->count) drop_first_batch(dispatcher);
    }
    if (dispatcher->batches) dispatcher_wake(dispatcher);
}

void streams_discard_batches(struct dispatcher *dispatcher)
{
    while (dispatcher->batches) drop_first_batch(dispatcher);
}

/* --- hold streams on a node that hangs --- */

static void report_lost(struct stream *stream)
{
    struct buffer text = {0};
    stream_control(
        "lost", dispatcher_view(stream->dispatcher)->applied, false,
        SLICE("this node is unresponsive; stop working, because another client may hold the grant by now"),
        stream->form, &text);
    struct chunk *chunk = chunk_new(buffer_slice(&text));
    buffer_free(&text);
    push(stream, chunk);
    chunk_release(chunk);
    stream->lost = true;
    flush(stream);
}

void streams_expire_holds(struct dispatcher *dispatcher, uint64_t now_ms)
{
    if (LIST_EMPTY(&dispatcher->holds) || now_ms < dispatcher->holds_check_ms) return;
    dispatcher->holds_check_ms = dispatcher_view(dispatcher)->held_until_ms;
    if (now_ms < dispatcher->holds_check_ms) return;
    while (!LIST_EMPTY(&dispatcher->holds)) {
        struct stream *stream = LIST_FIRST(&dispatcher->holds);
        LIST_REMOVE(stream, link);
        LIST_INSERT_HEAD(&dispatcher->watches, stream, link);
        if (!stream->ended) report_lost(stream);
    }
}
