/* The chunks of a snapshot for one member. A thread reads and compresses them a little ahead of the member, and they
 * stay in memory until the member has them. LMDB cannot reuse pages until the last row has been read (state_view.h).
 * With a spool, the thread reads all remaining rows without waiting for the member. */
#ifndef COORDD_STORAGE_SNAPSHOT_STREAM_H
#define COORDD_STORAGE_SNAPSHOT_STREAM_H

#include "storage/snapshot/snapshot.h"
#include "storage/snapshot/spool.h"

struct snapshot_stream;

/* `place` must describe state_committed, and no commit may be in progress. Chunk 0 is available immediately. The thread
 * calls `wake` when snapshot_stream_advance has more chunks to collect. */
struct snapshot_stream *snapshot_stream_begin(struct state *state, const struct snapshot_place *place,
                                              void (*wake)(void *context), void *context);
/* Frees the chunks before `first`, which must never decrease. Reads further ones while less than `bytes_max` are in
 * memory. */
void snapshot_stream_advance(struct snapshot_stream *stream, uint64_t first, size_t bytes_max);
/* Returns an empty slice if the chunk is not in memory. */
struct slice snapshot_stream_chunk(const struct snapshot_stream *stream, uint64_t number);
/* Returns true until the last row has been read. The state must stay open until then. */
bool snapshot_stream_reads_state(const struct snapshot_stream *stream);
/* Estimates the size of the chunks that have yet to be read from the state. */
uint64_t snapshot_stream_unread_bytes(const struct snapshot_stream *stream);
/* The stream takes ownership of the spool. Call this at most once. */
void snapshot_stream_spool(struct snapshot_stream *stream, struct spool *spool);
/* Whether the spool has failed, so that the stream cannot continue. */
bool snapshot_stream_has_failed(const struct snapshot_stream *stream);
/* Waits until the thread has read its current chunk, and frees the stream. */
void snapshot_stream_end(struct snapshot_stream *stream);

#endif
