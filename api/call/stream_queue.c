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

#include "base/resource.h"

#include <malloc.h>

enum {
    STREAMS_PER_PASS = 256,
    CREDIT_BYTES = 16 * 1024,     /* Credit is returned in units of at least this size... */
    CREDIT_BYTES_IDLE = 4 * 1024, /* ...or of this size when the queue is empty. */
    TRIM_STREAMS_MIN = 1024,
    /* TLS keeps an encrypted copy of a write until the client has read it, so writes are small. */
    WRITE_BYTES = 64 * 1024,
    WRITE_BYTES_CROWDED = 16 * 1024,
    CROWDED_STREAMS = 256, /* on one thread */
};

struct stream {
    struct dispatcher *dispatcher;
    struct exchange *exchange; /* NULL before the node accepts the stream and after the client has gone */
    CHAIN_LINK(stream) link;
    struct stream_chain *list; /* dispatcher->holds, dispatcher->watches or NULL */
    uint64_t number;           /* of its call, which identifies the stream in notices */
    enum stream_form form;
    bool ended;     /* The node has sent its last chunk and forgotten the stream. */
    bool lost;      /* The grant may have expired, so further chunks from the node are dropped. */
    bool cancelled; /* Nothing more is written except the end. */
    bool finished;  /* The last write has begun. */
    struct chunk **queue;
    size_t first, count, capacity;
    size_t in_flight;    /* chunks at the front of the queue that the protocol is writing */
    uint64_t uncredited; /* bytes that were written but not yet reported to the node */
    size_t offset;       /* the bytes of the first chunk that have been written */
    size_t writing;      /* the bytes of the write in flight */
    CHAIN_LINK(stream) paced_link;
    bool paced; /* It is in `paced_streams`. */
};

/* The streams of this thread whose next write waits for a later pass, oldest first. */
static __thread struct stream_chain paced_streams;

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

/* --- pacing --- */

static void postpone(struct stream *stream)
{
    if (!paced_streams.first) dispatcher_wake(stream->dispatcher);
    CHAIN_APPEND(&paced_streams, stream, paced_link);
    stream->paced = true;
}

static void stop_pacing(struct stream *stream)
{
    if (stream->paced) CHAIN_REMOVE(&paced_streams, stream, paced_link);
    stream->paced = false;
}

/* --- writing --- */

/* The chunks of the other forms are frames, which their services take whole and pace themselves. */
static bool is_text(const struct stream *stream)
{
    return stream_encoders[stream->form].content_type;
}

struct write {
    size_t count, bytes;
    bool last;
};

/* A write has whole chunks, or one piece of a large chunk. A cancelled stream finishes the chunk that it has
 * begun, so that it does not end in the middle of an event. */
static struct write next_write(const struct stream *stream)
{
    size_t count = stream->cancelled ? stream->offset > 0 : stream->count;
    size_t most = stream->dispatcher->stream_count > CROWDED_STREAMS ? WRITE_BYTES_CROWDED : WRITE_BYTES;
    struct write write = {0};
    for (; write.count < count && write.count < STREAM_CHUNKS_PER_WRITE; write.count++) {
        size_t size = stream->queue[stream->first + write.count]->size - stream->offset;
        if (is_text(stream) && write.count && (stream->offset || write.bytes + size > most)) break;
        if (is_text(stream) && size > most) return (struct write){.count = 1, .bytes = most};
        write.bytes += size;
    }
    write.last = (stream->cancelled || stream->ended || stream->lost) && write.count == count;
    return write;
}

struct slice stream_bytes_to_write(const struct exchange *exchange, const struct chunk *chunk)
{
    const struct stream *stream = exchange->stream;
    return slice_of(chunk->bytes + stream->offset, stream->in_flight == 1 ? stream->writing : chunk->size);
}

static void start_write(struct stream *stream, struct write write)
{
    struct exchange *exchange = stream->exchange;
    stream->in_flight = write.count;
    stream->writing = write.bytes;
    stream->finished = write.last;
    exchange_count_sent(exchange, write.bytes);
    exchange->protocol->stream_write(exchange, write.count ? stream->queue + stream->first : NULL,
                                     write.count, write.last);
}

/* Starts the next write if possible. The protocol may close the exchange during the write, so the caller must
 * not use the stream afterwards. */
static void flush(struct stream *stream)
{
    if (stream->in_flight || stream->finished || stream->paced) return;
    struct write write = next_write(stream);
    bool large = is_text(stream) && write.bytes >= STREAM_PACED_BYTES && !stream->cancelled;
    if (large && (paced_streams.first || !stream_pace_take(stream->dispatcher, write.bytes)))
        postpone(stream);
    else if (write.count || write.last)
        start_write(stream, write);
}

static void write_paced(struct dispatcher *dispatcher)
{
    for (struct stream *stream; (stream = paced_streams.first);) {
        struct write write = next_write(stream);
        if (!stream_pace_take(dispatcher, write.bytes)) return;
        stop_pacing(stream);
        start_write(stream, write);
    }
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
    stream->uncredited += stream->writing;
    stream->offset += stream->writing;
    if (stream->in_flight != 1 || stream->offset == stream->queue[stream->first]->size) {
        pop(stream, stream->in_flight);
        stream->offset = 0;
    }
    stream->in_flight = stream->writing = 0;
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
    resource_reserve(RESOURCE_STREAMS, 1);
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
    resource_release(RESOURCE_STREAMS, 1);
    metric_set(&dispatcher->metrics->streams, dispatcher->stream_count);
    trim_memory(dispatcher);
}

static void set_list(struct stream *stream, struct stream_chain *list)
{
    if (stream->list) CHAIN_REMOVE(stream->list, stream, link);
    stream->list = list;
    if (list) CHAIN_PREPEND(list, stream, link);
}

void stream_attach(struct stream *stream, struct exchange *exchange)
{
    struct dispatcher *dispatcher = stream->dispatcher;
    stream->exchange = exchange;
    exchange->stream = stream;
    if (exchange->operation->flags & OPERATION_WAITS) {
        set_list(stream, &dispatcher->holds);
        dispatcher->holds_check_ms = dispatcher_view(dispatcher)->held_until_ms;
    } else {
        set_list(stream, &dispatcher->watches);
    }
    exchange->protocol->stream_begin(exchange);
}

void stream_detach(struct stream *stream)
{
    stream->exchange = NULL;
    set_list(stream, NULL);
    stop_pacing(stream);
    pop(stream, stream->count);
    if (stream->ended)
        stream_free(stream);
    else
        notify_node(stream->dispatcher, &(struct notice){.kind = NOTICE_GONE, .number = stream->number});
}

void stream_cancel(struct stream *stream)
{
    set_list(stream, NULL);
    stop_pacing(stream);
    stream->cancelled = true;
    flush(stream);
}

/* The node's last event tells the client how to continue, so it stays if only the current write precedes it. */
static void cancel_backlog(struct stream *stream)
{
    if (stream->ended && stream->in_flight && stream->count == stream->in_flight + 1)
        set_list(stream, NULL);
    else
        stream_cancel(stream);
}

void streams_cancel_all(struct dispatcher *dispatcher)
{
    while (dispatcher->holds.first) cancel_backlog(dispatcher->holds.first);
    while (dispatcher->watches.first) cancel_backlog(dispatcher->watches.first);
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
    struct stream_batch *batch = dispatcher->batches.first;
    CHAIN_REMOVE(&dispatcher->batches, batch, link);
    dispatcher->batch_position = 0;
    stream_batch_free(batch);
}

/* Each write takes about 10 microseconds. An event for thousands of streams is therefore distributed over
 * several passes, so that other clients are served in between. */
void streams_receive(struct dispatcher *dispatcher, struct batch_chain batches)
{
    CHAIN_SPLICE(&dispatcher->batches, &batches, link);
    for (size_t left = STREAMS_PER_PASS; dispatcher->batches.first && left;) {
        struct stream_batch *batch = dispatcher->batches.first;
        for (; left && dispatcher->batch_position < batch->count; left--)
            receive(batch->streams[dispatcher->batch_position++], batch->chunk, batch->last);
        if (dispatcher->batch_position == batch->count) drop_first_batch(dispatcher);
    }
    write_paced(dispatcher);
    if (dispatcher->batches.first || paced_streams.first) dispatcher_wake(dispatcher);
}

void streams_discard_batches(struct dispatcher *dispatcher)
{
    while (dispatcher->batches.first) drop_first_batch(dispatcher);
}

/* --- hold streams that end without the node --- */

static void end_with_event(struct stream *stream, const char *type, struct slice detail)
{
    struct buffer text = {0};
    stream_control(type, dispatcher_view(stream->dispatcher)->applied, false, detail, stream->form, &text);
    struct chunk *chunk = chunk_take(&text);
    push(stream, chunk);
    chunk_release(chunk);
    stream->lost = true;
    notify_node(stream->dispatcher, &(struct notice){.kind = NOTICE_HOLD_DROPPED, .number = stream->number});
    flush(stream);
}

static void report_lost(struct stream *stream)
{
    end_with_event(
        stream, "lost",
        SLICE("this node is unresponsive; stop working, because another client may hold the grant by now"));
}

void stream_end_hold(struct stream *stream, struct slice detail)
{
    if (stream->ended || stream->lost || stream->cancelled) return;
    set_list(stream, NULL);
    end_with_event(stream, "end", detail);
}

void streams_expire_holds(struct dispatcher *dispatcher, uint64_t now_ms)
{
    if (!dispatcher->holds.first || now_ms < dispatcher->holds_check_ms) return;
    dispatcher->holds_check_ms = dispatcher_view(dispatcher)->held_until_ms;
    if (now_ms < dispatcher->holds_check_ms) return;
    while (dispatcher->holds.first) {
        struct stream *stream = dispatcher->holds.first;
        set_list(stream, &dispatcher->watches);
        if (!stream->ended) report_lost(stream);
    }
}
