/* Turns the chunks of watches into responses. A response has whole revisions, and the revision in its header
 * is that of its last event, because some clients resume from the header. */
#include "api/etcd/watch.h"

#include "base/memory.h"

enum {
    BATCH_BYTES = 256 * 1024,     /* Events are sent as soon as their complete revisions have this size. */
    FRAGMENT_BYTES = 1536 * 1024, /* A client that accepts fragments gets at most this much, or one event. */
    REVISION_BYTES_MAX = 128 * 1024 * 1024, /* the events of one revision for one watch */
    /* The node sends a bookmark every 5 s. It is passed on if the watch has been idle for most of that time. */
    NOTIFY_IDLE_MS = 4000,
    CAPACITY_NEEDED_MAX = 4 * 1024 * 1024,
    CAPACITY_RETRY_MS = 10,
};

void watch_enqueue(struct watch *watch, struct watch_list *queue)
{
    if (watch->queue) TAILQ_REMOVE(watch->queue, watch, of_queue);
    watch->queue = queue;
    if (queue) TAILQ_INSERT_TAIL(queue, watch, of_queue);
}

void watch_release_chunks(struct watch *watch)
{
    for (size_t i = watch->next; i < watch->delivered; i++) chunk_release(watch->delivery[i]);
    for (size_t i = 0; i < watch->count; i++) chunk_release(watch->events[i]);
    free(watch->events);
}

/* --- events --- */

static void add_event(struct watch *watch, struct chunk *chunk, bool more)
{
    if (watch->count == watch->capacity) {
        watch->capacity = watch->capacity ? 2 * watch->capacity : STREAM_CHUNKS_PER_WRITE;
        watch->events = memory_resize(watch->events, watch->capacity * sizeof(struct chunk *));
    }
    chunk_hold(chunk);
    watch->events[watch->count++] = chunk;
    watch->partial_bytes += chunk->size;
    if (more) return;
    watch->whole = watch->count;
    watch->whole_bytes += watch->partial_bytes;
    watch->partial_bytes = 0;
}

static void forget_sent(struct watch *watch)
{
    for (size_t i = 0; i < watch->whole; i++) chunk_release(watch->events[i]);
    watch->count -= watch->whole;
    memmove(watch->events, watch->events + watch->whole, watch->count * sizeof(struct chunk *));
    watch->whole = watch->whole_bytes = 0;
    if (watch->count || watch->capacity <= STREAM_CHUNKS_PER_WRITE) return;
    free(watch->events);
    watch->events = NULL;
    watch->capacity = 0;
}

/* Returns the position after the last event of the response that begins at `first`. */
static size_t response_end(const struct watch *watch, size_t first)
{
    if (!watch->fragment) return watch->whole;
    size_t end = first + 1, bytes = watch->events[first]->size;
    while (end < watch->whole && (bytes += watch->events[end]->size) <= FRAGMENT_BYTES) end++;
    return end;
}

/* Sends the complete revisions. Clients join only consecutive fragments, so all are sent together. */
static void send_events(struct watch_rpc *state, struct watch *watch)
{
    if (!watch->whole) return;
    uint64_t revision = watch_frame_of(watch->events[watch->whole - 1]).revision;
    struct etcd_watch_response response = {.header = rpc_header(state->rpc, revision), .watch_id = watch->id};
    for (size_t first = 0, end; first < watch->whole; first = end) {
        struct buffer joined = {0};
        end = response_end(watch, first);
        for (size_t i = first; i < end && end > first + 1; i++)
            buffer_add_slice(&joined, watch_frame_of(watch->events[i]).body);
        response.events.encoded =
            joined.size ? buffer_slice(&joined) : watch_frame_of(watch->events[first]).body;
        response.fragment = end < watch->whole;
        rpc_send(state->rpc, &response);
        buffer_free(&joined);
    }
    forget_sent(watch);
    watch->sent_ms = dispatcher_now_ms(rpc_dispatcher(state->rpc));
    watch_progress_reached(state, watch, revision);
}

/* --- frames --- */

static void notify_progress(struct watch_rpc *state, struct watch *watch, uint64_t revision)
{
    uint64_t now_ms = dispatcher_now_ms(rpc_dispatcher(state->rpc));
    if (!watch->progress_notify || revision < watch->complete || now_ms < watch->sent_ms + NOTIFY_IDLE_MS)
        return;
    watch->sent_ms = now_ms;
    rpc_send(state->rpc, &(struct etcd_watch_response){.header = rpc_header(state->rpc, revision),
                                                       .watch_id = watch->id});
}

/* After Unavailable, clientv3 reconnects and resumes all watches, and a watch that is no longer permitted then
 * gets its own error. A cancellation would only close the watch's channel, without a reason. */
static void end_rpc(struct watch_rpc *state, struct slice reason)
{
    rpc_fail(state->rpc, RPC_UNAVAILABLE, "the watch stream has ended: %.*s", SLICE_ARGS(reason));
}

/* Returns false if the watch has ended, and may have been freed. */
static bool process(struct watch_rpc *state, struct watch *watch, struct chunk *chunk)
{
    struct watch_frame frame = watch_frame_of(chunk);
    if (frame.kind == WATCH_FRAME_EVENT) {
        bool too_large = watch->partial_bytes + chunk->size > REVISION_BYTES_MAX;
        if (!too_large) add_event(watch, chunk, frame.more);
        if (too_large || watch->whole_bytes >= BATCH_BYTES) send_events(state, watch);
        if (too_large)
            watch_end_compacted(state, watch, frame.revision + 1,
                                SLICE("the events of one revision exceed 128 MiB"));
        return !too_large;
    }
    send_events(state, watch);
    if (frame.kind == WATCH_FRAME_RESET) {
        watch_end_compacted(state, watch, frame.revision + 1, (struct slice){0});
        return false;
    }
    if (frame.kind == WATCH_FRAME_END) {
        end_rpc(state, frame.body);
        return false;
    }
    if (frame.kind == WATCH_FRAME_PROGRESS)
        watch_progress_answered(state, watch, frame.revision);
    else
        notify_progress(state, watch, frame.revision);
    watch_progress_reached(state, watch, frame.revision);
    return true;
}

/* If this is true, the chunk also proves that the watch has received everything up to the target. */
static bool is_above_target(const struct watch_rpc *state, const struct chunk *chunk)
{
    struct watch_frame frame = watch_frame_of(chunk);
    bool ends = frame.kind == WATCH_FRAME_RESET || frame.kind == WATCH_FRAME_END;
    return state->target && !ends && frame.revision > state->target;
}

static void process_delivery(struct watch_rpc *state, struct watch *watch)
{
    while (watch->next < watch->delivered) {
        struct chunk *chunk = watch->delivery[watch->next];
        if (is_above_target(state, chunk)) {
            send_events(state, watch);
            watch_progress_reached(state, watch, state->target);
            watch_enqueue(watch, &state->held);
            return;
        }
        watch->next++;
        bool continues = process(state, watch, chunk);
        chunk_release(chunk);
        if (!continues) return;
    }
    if (!watch->replaying) send_events(state, watch);
    if (watch->call)
        rpc_stream_written(watch->call);
    else
        end_rpc(state, SLICE("the node is shutting down"));
}

/* The events of a large revision are shared until the last one arrives, and then each watch makes a copy. */
static bool has_capacity(const struct watch_rpc *state, const struct watch *watch)
{
    size_t bytes = watch->partial_bytes < CAPACITY_NEEDED_MAX ? watch->partial_bytes : CAPACITY_NEEDED_MAX;
    return bytes < BATCH_BYTES || capacity_has_bytes(rpc_dispatcher(state->rpc)->shared->capacity, bytes);
}

void watch_deliver(struct watch_rpc *state)
{
    for (;;) {
        watch_progress_step(state);
        struct watch *watch = TAILQ_FIRST(&state->ready);
        if (!watch || rpc_is_congested(state->rpc)) return;
        if (!has_capacity(state, watch)) {
            rpc_set_timer(state->rpc, CAPACITY_RETRY_MS);
            return;
        }
        watch_enqueue(watch, NULL);
        process_delivery(state, watch);
    }
}

void watch_receive_chunks(struct rpc *rpc, struct chunk *const *chunks, size_t count, bool last,
                          void *context)
{
    struct watch_rpc *state = rpc_state(rpc);
    struct watch *watch = context;
    for (size_t i = 0; i < count; i++) {
        watch->delivery[i] = chunks[i];
        chunk_hold(chunks[i]);
    }
    watch->next = 0;
    watch->delivered = count;
    if (last) watch->call = NULL;
    watch_enqueue(watch, &state->ready);
    watch_deliver(state);
}
