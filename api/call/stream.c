#include "api/call/stream.h"

#include "base/check.h"
#include "base/memory.h"
#include "base/resource.h"

/* --- chunks --- */

/* The bytes may overlap the block. */
static struct chunk *place_chunk(void *block, struct slice bytes)
{
    CHECK(bytes.size <= UINT32_MAX);
    struct chunk *chunk = block;
    memmove(chunk->bytes, bytes.data, bytes.size);
    atomic_init(&chunk->references, 1);
    chunk->size = (uint32_t)bytes.size;
    chunk->batch = NULL;
    resource_reserve(RESOURCE_EVENTS, bytes.size);
    return chunk;
}

struct chunk *chunk_new(struct slice bytes)
{
    return place_chunk(memory_new(sizeof(struct chunk) + bytes.size), bytes);
}

struct chunk *chunk_take(struct buffer *text)
{
    enum { COPIED_MAX = 128 * 1024 }; /* Above this size, the page faults of a new block dominate. */
    struct slice bytes = buffer_slice(text);
    if (bytes.size <= COPIED_MAX || text->data == text->lent) {
        struct chunk *copy = chunk_new(bytes);
        buffer_free(text);
        return copy;
    }
    void *block = memory_resize(text->data, sizeof(struct chunk) + bytes.size);
    *text = (struct buffer){0};
    return place_chunk(block, slice_of(block, bytes.size));
}

void chunk_hold(struct chunk *chunk)
{
    atomic_fetch_add_explicit(&chunk->references, 1, memory_order_relaxed);
}

void chunk_release(struct chunk *chunk)
{
    if (atomic_fetch_sub_explicit(&chunk->references, 1, memory_order_acq_rel) != 1) return;
    resource_release(RESOURCE_EVENTS, chunk->size);
    free(chunk);
}

uint64_t chunk_bytes_alive(void)
{
    return resource_used(RESOURCE_EVENTS);
}

uint64_t chunk_bytes_budget(void)
{
    return resource_limit(RESOURCE_EVENTS);
}

/* The message is built from a copy of the chunks, and it may be larger than they are. */
uint64_t chunk_bytes_per_revision(void)
{
    enum { MOST = 128 * 1024 * 1024, SHARE = 12 };
    return memory_limit() / SHARE < MOST ? memory_limit() / SHARE : MOST;
}

/* One watcher can finish the largest revision although the last chunk of the others has exceeded the budget. */
uint64_t chunk_bytes_ceiling(void)
{
    enum { LARGE_CHUNK = 8 * 1024 * 1024 };
    return resource_maximum(RESOURCE_EVENTS) + LARGE_CHUNK + chunk_bytes_per_revision();
}

/* --- batches --- */

struct stream_batch *stream_batch_new(struct api_loop *home, struct chunk *chunk, bool last)
{
    struct stream_batch *batch = memory_new(sizeof *batch);
    batch->home = home;
    batch->chunk = chunk;
    batch->last = last;
    if (chunk) chunk_hold(chunk);
    return batch;
}

void stream_batch_add(struct stream_batch *batch, struct stream *stream)
{
    if (batch->count == batch->capacity) {
        batch->capacity = batch->capacity ? batch->capacity * 2 : 1;
        batch->streams = memory_resize(batch->streams, batch->capacity * sizeof(struct stream *));
    }
    batch->streams[batch->count++] = stream;
}

void stream_batch_free(struct stream_batch *batch)
{
    if (batch->chunk) chunk_release(batch->chunk);
    free(batch->streams);
    free(batch);
}
