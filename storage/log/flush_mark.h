/* Records outside the segments how far the log has been flushed. A log that ends before its mark has lost
 * records, even if zeros or a deleted segment have left no other trace.
 *
 * The mark is written after each flush of the log, before anything is acknowledged. It is flushed only for
 * a new term, vote or configuration. After a power failure it can therefore be behind the log, but only by
 * ordinary entries. It is never ahead. An older version or a full disk leaves a missing or empty mark,
 * which proves nothing. A damaged mark puts the end of the log in doubt. Both are written again.
 * A node that knows that its mark existed treats both as damage instead (raftlog_tail.h).
 *
 * The file `flushed` in the log's directory has five u64: the format number, the node ID, next_frame,
 * doubt_term, and the CRC-32C of those four. Versions up to 0.5 ignore it. */
#ifndef COORDD_STORAGE_FLUSH_MARK_H
#define COORDD_STORAGE_FLUSH_MARK_H

#include <stdbool.h>
#include <stdint.h>

struct flush_mark {
    int file;            /* negative if it is not open */
    uint64_t next_frame; /* All frames with a lower number were durable. */
    uint64_t doubt_term; /* see struct raft_restored */
    bool must_flush;     /* The next write must be durable. */
    bool was_damaged;    /* when it was read */
    bool is_durable;     /* It has been written and flushed since it was read. */
};

void flush_mark_read(struct flush_mark *mark, const char *dir, uint64_t node);
/* Returns 0 or a negative errno. A disk that is too full to create the file is not an error. */
int flush_mark_write(struct flush_mark *mark, const char *dir, uint64_t node, uint64_t next_frame);

#endif
