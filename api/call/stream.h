/* How the bytes of streams get from the node to the API threads. A chunk is a reference-counted piece of
 * encoded events that all of its recipients share. A batch takes one chunk to many streams of one API
 * thread.
 *
 * Invariants:
 * 1. The bytes of a chunk do not change once it is in a batch.
 * 2. After the node has responded to a stream's call with a success, it feeds the stream until a batch
 *    with `last` names it. Then the node has forgotten the stream. */
#ifndef COORDD_API_CALL_STREAM_H
#define COORDD_API_CALL_STREAM_H

#include "api/call/encoder.h"
#include "base/chain.h"

#include <stdatomic.h>

struct api_loop;
struct dispatcher;
struct exchange;
struct stream; /* the API thread's end of a stream (stream_queue.c) */
struct stream_batch;

struct chunk {
    _Atomic uint32_t references;
    uint32_t size;
    struct stream_batch *batch; /* for the node: the newest unposted batch with this chunk */
    uint8_t bytes[];
};

/* The new chunk has one reference. */
struct chunk *chunk_new(struct slice bytes);
/* Like chunk_new, and also frees the buffer. A large one becomes the chunk, which saves a second block. */
struct chunk *chunk_take(struct buffer *text);
void chunk_hold(struct chunk *chunk);
void chunk_release(struct chunk *chunk);
/* Returns the size of all chunks in this process. */
uint64_t chunk_bytes_alive(void);
/* Above this size, the node creates large chunks for only one watcher at a time. */
uint64_t chunk_bytes_budget(void);
/* The most that one stream may collect, because it must send a revision in a single message. */
uint64_t chunk_bytes_per_revision(void);
/* At this size, the node creates no large chunks, and streams that do not take their chunks are ended. */
uint64_t chunk_bytes_ceiling(void);

struct stream_batch {
    CHAIN_LINK(stream_batch) link;
    struct api_loop *home;
    struct chunk *chunk; /* NULL if the batch only ends its streams */
    uint64_t sequence;   /* for the node: the order in which batches were created */
    bool last;           /* The streams end after the chunk. */
    size_t count, capacity;
    struct stream **streams;
};
CHAIN(batch_chain, stream_batch);

/* The batch takes its own reference to the chunk. */
struct stream_batch *stream_batch_new(struct api_loop *home, struct chunk *chunk, bool last);
void stream_batch_add(struct stream_batch *batch, struct stream *stream);
void stream_batch_free(struct stream_batch *batch);

/* Asks the node for a "progress" message on the accepted stream of the call `number`. The message is exempt from flow control, so
 * do not ask again before it has arrived. Only the stream's API thread may call this. */
void stream_ask_progress(struct dispatcher *dispatcher, uint64_t number);

/* Returns the bytes of a chunk that belong to the current write of an SSE or NDJSON stream. A large chunk takes
 * several writes. */
struct slice stream_bytes_to_write(const struct exchange *exchange, const struct chunk *chunk);

/* An API thread copies or writes only a limited amount of large events in each pass, so that it serves other
 * clients in between (stream_pace.c). Smaller amounts than this never wait. */
enum { STREAM_PACED_BYTES = 16 * 1024 };
/* Counts the bytes and returns true, unless the current pass has reached its limit. */
bool stream_pace_take(struct dispatcher *dispatcher, size_t bytes);

#endif
