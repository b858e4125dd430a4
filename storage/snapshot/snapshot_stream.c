/* See snapshot_stream.h. The chunks from `first` to `end` belong to the node's thread. While there is a worker, it owns
 * the fields from `source` on, the spool's contents and the slots up to `wanted`. */
#include "storage/snapshot/snapshot_stream.h"

#include "base/check.h"
#include "base/memory.h"
#include "base/min_max.h"
#include "storage/snapshot/snapshot_source.h"
#include "storage/worker.h"

#include <zstd.h>

enum { SLOTS = 64, BATCH_CHUNKS = 4, SPOOLED_CHUNKS = 16, COMPRESSION_LEVEL = 1, SKIPPED_MAX = 15 };

struct snapshot_stream {
    struct slice chunks[SLOTS];
    uint64_t first, end;
    size_t bytes;
    struct worker *worker;
    atomic_bool has_batch, canceled, failed;
    struct spool *_Atomic spool;
    bool reads_state; /* as of the last batch, like the next field */
    uint64_t unread_bytes;
    void (*wake)(void *context);
    void *context;

    struct snapshot_source source;
    struct buffer plain, compressed;
    ZSTD_CCtx *compressor; /* NULL if it could not be allocated */
    uint64_t misses,
        skipped;             /* consecutive chunks that did not compress, and those to skip because of them */
    uint64_t filled, wanted; /* the number of chunks that have reached a slot, and the batch's goal */
    uint64_t state_bytes, plain_bytes, sealed_bytes; /* the state, the part that was read, and its chunks */
    bool is_complete;                                /* the source has produced its last chunk */
};

/* Returns false if that saves too little. A long run of such chunks is only sampled. */
static bool compress_rows(struct snapshot_stream *stream)
{
    struct buffer *out = &stream->compressed;
    if (stream->skipped) {
        stream->skipped--;
        return false;
    }
    chunk_begin(out, CHUNK_COMPRESSED);
    struct slice rows = slice_skip(buffer_slice(&stream->plain), out->size);
    size_t size = ZSTD_compressCCtx(stream->compressor, buffer_reserve(out, rows.size), rows.size, rows.data,
                                    rows.size, COMPRESSION_LEVEL);
    if (ZSTD_isError(size) || size > rows.size - rows.size / 16) {
        stream->skipped = lesser(stream->misses++, SKIPPED_MAX);
        return false;
    }
    stream->misses = 0;
    out->size += size;
    return true;
}

static struct buffer *read_chunk(struct snapshot_stream *stream)
{
    uint64_t number = stream->source.chunks;
    struct buffer *chunk = &stream->plain;
    chunk->size = 0;
    buffer_reserve(chunk, SNAPSHOT_CHUNK_MAX);
    enum chunk_kind kind = snapshot_source_next(&stream->source, chunk);
    stream->plain_bytes += chunk->size;
    if (kind == CHUNK_ROWS && stream->compressor && compress_rows(stream)) chunk = &stream->compressed;
    chunk_seal(chunk, number);
    stream->sealed_bytes += chunk->size;
    stream->is_complete = kind == CHUNK_END;
    return chunk;
}

static void fill_slot(struct snapshot_stream *stream, struct buffer *chunk)
{
    struct slice *slot = &stream->chunks[stream->filled++ % SLOTS];
    CHECK(!slot->data);
    *slot = slice_of(memory_resize(chunk->data, chunk->size), chunk->size);
    *chunk = (struct buffer){0};
}

static bool read_through_spool(struct snapshot_stream *stream)
{
    for (size_t i = 0; i < SPOOLED_CHUNKS && !stream->is_complete && !stream->canceled; i++)
        if (!spool_add(stream->spool, buffer_slice(read_chunk(stream)))) return false;
    while (stream->filled < stream->wanted && !spool_is_empty(stream->spool)) {
        if (!spool_take(stream->spool, &stream->plain)) return false;
        fill_slot(stream, &stream->plain);
    }
    return true;
}

static void read_batch(void *context)
{
    struct snapshot_stream *stream = context;
    if (stream->spool)
        stream->failed = !read_through_spool(stream);
    else
        while (stream->filled < stream->wanted && !stream->is_complete && !stream->canceled)
            fill_slot(stream, read_chunk(stream));
    stream->has_batch = true;
    stream->wake(stream->context);
}

static void collect(struct snapshot_stream *stream)
{
    if (stream->worker) worker_end(stream->worker);
    stream->worker = NULL;
    stream->has_batch = false;
    while (stream->end < stream->filled) stream->bytes += stream->chunks[stream->end++ % SLOTS].size;
    uint64_t percent = 100 * stream->sealed_bytes / stream->plain_bytes + 1;
    stream->unread_bytes =
        (stream->state_bytes - lesser(stream->plain_bytes, stream->state_bytes)) * percent / 100;
    stream->reads_state = stream->source.view != NULL;
}

static void release(struct snapshot_stream *stream, uint64_t first)
{
    CHECK(first >= stream->first);
    while (stream->first < first && stream->first < stream->end) {
        struct slice *chunk = &stream->chunks[stream->first++ % SLOTS];
        stream->bytes -= chunk->size;
        free((void *)chunk->data);
        *chunk = (struct slice){0};
    }
}

struct snapshot_stream *snapshot_stream_begin(struct state *state, const struct snapshot_place *place,
                                              void (*wake)(void *context), void *context)
{
    struct snapshot_stream *stream = memory_new(sizeof *stream);
    stream->wake = wake;
    stream->context = context;
    stream->compressor = ZSTD_createCCtx();
    snapshot_source_open(&stream->source, state, place);
    struct state_space space = state_space(state);
    stream->state_bytes = space.file_bytes - space.free_bytes + space.saved_bytes;
    fill_slot(stream, read_chunk(stream));
    collect(stream);
    return stream;
}

void snapshot_stream_advance(struct snapshot_stream *stream, uint64_t first, size_t bytes_max)
{
    if (stream->has_batch) collect(stream);
    release(stream, first);
    if (stream->worker || stream->failed) return;
    bool has_space = stream->bytes < bytes_max && stream->end - stream->first + BATCH_CHUNKS <= SLOTS;
    bool has_more = !stream->is_complete || stream->end < stream->source.chunks;
    if (!(has_space && has_more) && !(stream->spool && !stream->is_complete)) return;
    stream->wanted = stream->end + (has_space ? BATCH_CHUNKS : 0);
    stream->worker = worker_begin(read_batch, stream);
    if (!stream->worker) read_batch(stream);
}

struct slice snapshot_stream_chunk(const struct snapshot_stream *stream, uint64_t number)
{
    return number >= stream->first && number < stream->end ? stream->chunks[number % SLOTS]
                                                           : (struct slice){0};
}

bool snapshot_stream_reads_state(const struct snapshot_stream *stream)
{
    return stream->reads_state;
}

uint64_t snapshot_stream_unread_bytes(const struct snapshot_stream *stream)
{
    return stream->unread_bytes;
}

void snapshot_stream_spool(struct snapshot_stream *stream, struct spool *spool)
{
    CHECK(!stream->spool);
    stream->spool = spool;
}

bool snapshot_stream_has_failed(const struct snapshot_stream *stream)
{
    return stream->failed;
}

void snapshot_stream_end(struct snapshot_stream *stream)
{
    stream->canceled = true;
    collect(stream);
    release(stream, stream->end);
    CHECK(!stream->bytes);
    snapshot_source_close(&stream->source);
    spool_close(stream->spool);
    ZSTD_freeCCtx(stream->compressor);
    buffer_free(&stream->plain);
    buffer_free(&stream->compressed);
    free(stream);
}
