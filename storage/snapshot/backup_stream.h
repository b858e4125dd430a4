/* Writes a backup (backup.h) into a pipe, for a node that has no disk space for a copy of its state.
 *
 * A worker thread reads the state twice: first to compute the size of the backup and to check its digest,
 * and then to write it at the reader's pace. The backup includes the uncommitted changes, because a full
 * disk may not allow another commit. LMDB cannot reuse pages until the last row has been read (state_view.h).
 * With a spool, the thread reads all remaining rows without waiting for the reader. */
#ifndef COORDD_STORAGE_BACKUP_STREAM_H
#define COORDD_STORAGE_BACKUP_STREAM_H

#include "storage/snapshot/snapshot.h"
#include "storage/snapshot/spool.h"

struct backup_stream;

/* `place` must describe state_mark, and no commit may be in progress. Returns NULL and sets *error on failure. */
struct backup_stream *backup_stream_begin(const struct datadir *directory, struct state *state,
                                          const struct snapshot_place *place, const char **error);

struct backup_progress {
    uint64_t index;        /* the last entry that the backup includes */
    uint64_t size;         /* 0 until the size is known */
    uint64_t unread_bytes; /* the part of that size which has yet to be read from the state */
    int pipe;              /* the non-blocking read end, which belongs to the stream */
    bool has_ended;
    const char *error; /* set if the thread has ended before it wrote the whole backup */
};
struct backup_progress backup_stream_progress(const struct backup_stream *stream);
/* The stream takes ownership of the spool. Call this at most once. */
void backup_stream_spool(struct backup_stream *stream, struct spool *spool);
/* Asks the thread to end soon. `why` must be a constant, and becomes the error of an unfinished stream. */
void backup_stream_stop(struct backup_stream *stream, const char *why);
/* Stops the thread, waits for it and frees the stream. */
void backup_stream_end(struct backup_stream *stream);

#endif
