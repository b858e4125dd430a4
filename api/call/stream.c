#include "api/call/stream.h"

#include "base/check.h"
#include "base/memory.h"

/* --- chunks --- */

static _Atomic uint64_t bytes_alive;

struct chunk *chunk_new(struct slice bytes)
{
    CHECK(bytes.size <= UINT32_MAX);
    struct chunk *chunk = memory_new(sizeof *chunk + bytes.size);
    atomic_init(&chunk->references, 1);
    chunk->size = (uint32_t)bytes.size;
    memcpy(chunk->bytes, bytes.data, bytes.size);
    atomic_fetch_add_explicit(&bytes_alive, bytes.size, memory_order_relaxed);
    return chunk;
}

void chunk_hold(struct chunk *chunk)
{
    atomic_fetch_add_explicit(&chunk->references, 1, memory_order_relaxed);
}

void chunk_release(struct chunk *chunk)
{
    if (atomic_fetch_sub_explicit(&chunk->references, 1, memory_order_acq_rel) != 1) return;
    atomic_fetch_sub_explicit(&bytes_alive, chunk->size, memory_order_relaxed);
    free(chunk);
}

uint64_t chunk_bytes_alive(void)
{
    return atomic_load_explicit(&bytes_alive, memory_order_relaxed);
}

/* --- batches --- */

struct stream_batch *stream_batch_new(struct api_loop *home, struct chunk *chunk, bool last)
{
    struct stream_batch *parcel = memory_new(sizeof *parcel);
    parcel->home = home;
    parcel->chunk = chunk;
    parcel->last = last;
    if (chunk) chunk_hold(chunk);
    return parcel;
}

void stream_batch_add(struct stream_batch *parcel, struct stream *stream)
{
    if (parcel->count == parcel->capacity) {
        parcel->capacity = parcel->capacity ? parcel->capacity * 2 : 1;
        parcel->streams = memory_resize(parcel->streams, parcel->capacity * sizeof(struct stream *));
    }
    parcel->streams[parcel->count++] = stream;
}

void stream_batch_free(struct stream_batch *parcel)
{
    if (parcel->chunk) chunk_release(parcel->chunk);
    free(parcel->streams);
    free(parcel);
}
