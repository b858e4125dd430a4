/* The Raft log on disk: an append-only sequence of preallocated segment files, DIR/0000000001.log and so
 * on.
 *
 * An append that fits into a segment costs one write and one fdatasync, however many entries it has. Its
 * entries and the hard state form one frame with one CRC-32C, so a torn write loses the whole last frame
 * and never a part of it. A frame is written only after the previous one has been flushed. Therefore:
 * - A bad frame that is followed by a good one is corruption, and the log refuses to open. The state
 *   may make that frame unnecessary (raftlog_damage.h).
 * - A log that ends before its flush mark (flush_mark.h) refuses to open too.
 * - Any other bad frame at the end is discarded. Unless it looks like a torn write, the log reports that the
 *   frame may have been acknowledged (doubt_term).
 *
 * raftlog_append returns an error only if the disk is full. Any other device failure terminates the
 * process, because the contents of the disk are then unknown (Rebello et al., "Can Applications Recover
 * from fsync Failures?", ATC 2020).
 *
 * frame.h describes the format. Only one thread at a time may use a log. The log has its own thread for
 * background flushes. */
#ifndef COORDD_STORAGE_RAFTLOG_H
#define COORDD_STORAGE_RAFTLOG_H

#include "base/arena.h"
#include "raft/raft.h"

struct raftlog;

enum {
    RAFTLOG_SEGMENT_BYTES = 8 * 1024 * 1024,
    RAFTLOG_SEGMENT_BYTES_MIN = 16 * 1024, /* for tests; every entry must fit into a segment */
    RAFTLOG_SEGMENT_BYTES_MAX = 1024 * 1024 * 1024,
    RAFTLOG_STATE_DIR_MAX = 31
};

/* The owner of the log, which is stored in every segment header. */
struct raftlog_identity {
    uint64_t cluster, node; /* random and nonzero */
    char name[64];          /* the node's name, for display */
};

struct raftlog_creation {
    struct raftlog_identity identity;
    struct raft_config config;                 /* the initial members; empty if the node waits to be added */
    char state_dir[RAFTLOG_STATE_DIR_MAX + 1]; /* name of the state directory, such as "state-1" */
    uint64_t segment_bytes;                    /* a multiple of 4096 */
    uint64_t base_index; /* If it is not 0, the log begins after this index, which is committed in term 1. */
};

/* What raftlog_open found, which is enough to start Raft. Only configuration entries have their payloads;
 * use raftlog_read for the others. */
struct raftlog_found {
    struct raftlog_identity identity;
    struct raft_hard hard;
    struct raft_config config; /* the configuration in effect at the base */
    uint64_t base_index, base_term;
    uint32_t base_chain;
    struct raft_entry *entries; /* allocated in the arena given to raftlog_open */
    size_t entry_count;
    uint64_t cut_bytes;  /* size of the torn tail that was discarded */
    uint64_t doubt_term; /* see struct raft_restored */
    char state_dir[RAFTLOG_STATE_DIR_MAX + 1];
};

/* Creates an empty log in `dir`, which must exist and contain no log. Returns 0, or a negative errno with
 * the reason in `error`. A crash leaves either no log or a complete one. */
int raftlog_create(const char *dir, const struct raftlog_creation *creation, char *error, size_t error_size);
/* Opens the log and verifies every frame's CRC, the chain checksums, that indexes are contiguous, and that
 * terms never decrease. Everything in `found` is durable on return. Returns NULL if the log is missing,
 * damaged or in an unsupported format. `error` then gives the operator the problem and the remedy. */
struct raftlog *raftlog_open(const char *dir, struct arena *arena, struct raftlog_found *found, char *error,
                             size_t error_size);
void raftlog_close(struct raftlog *log);
/* Clears doubt_term. A power failure may bring it back. */
void raftlog_end_doubt(struct raftlog *log);

struct raftlog_write {
    const struct raft_hard *hard; /* NULL if the hard state is unchanged */
    const struct raft_entry *entries;
    size_t entry_count;
};
/* Writes the entries and the hard state, which are durable if it returns 0. If the log already has an
 * entry at entries[0].index, that entry and all later ones are replaced. A write that is larger than a
 * segment is split into frames, each of which is flushed before the next.
 *
 * -ENOSPC means that nothing was written, or only the first frames of a split write. The next append must
 * then repeat the same write, which resumes where it stopped. */
int raftlog_append(struct raftlog *log, const struct raftlog_write *write);

/* Like raftlog_append, but a background thread does the last flush and then calls `ended`. The write is
 * durable once raftlog_flushed has returned, and nothing else may be written until then. If no thread can
 * be created, the function flushes synchronously and returns 0 with *beside set to false. */
int raftlog_append_beside(struct raftlog *log, const struct raftlog_write *write, bool *beside,
                          void (*ended)(void *context), void *context);
bool raftlog_flush_is_over(const struct raftlog *log);
/* Waits for the background flush and returns its duration in microseconds. */
uint64_t raftlog_flushed(struct raftlog *log);

/* raftlog_begin_anew restarts the log, empty, after the entry (index, term, chain), and makes `state_dir`
 * its state. It is used to install a snapshot or to start a new cluster. hard.commit must equal `index`.
 *
 * The change is atomic. If the function returns 0, the new log is durable and the old entries are gone.
 * After -ENOSPC, or a crash before the new segment is durable, the old log is intact. */
struct raftlog_beginning {
    uint64_t cluster; /* the new cluster ID, or 0 to keep the current one */
    uint64_t index, term;
    uint32_t chain;
    struct raft_config config; /* the configuration in effect at `index` */
    struct raft_hard hard;
    char state_dir[RAFTLOG_STATE_DIR_MAX + 1];
};
int raftlog_begin_anew(struct raftlog *log, const struct raftlog_beginning *beginning);

/* Makes `state_dir` the state of this log and keeps all entries. That state must result from the same
 * entries as the old one. The change is durable if it returns 0. If it returns -ENOSPC, nothing has
 * changed. */
int raftlog_take_state(struct raftlog *log, const char *state_dir);

/* Reads an entry and allocates its payload in the arena. Returns 0, or -ENOENT if the index is at or
 * before the base or after the last entry. A wrong chain checksum is reported to damage_found. */
int raftlog_read(struct raftlog *log, uint64_t index, struct arena *arena, struct raft_entry *entry);

/* Removes the segments that hold no entry after `index`. The entries up to `index` must be durable in the
 * state (state_synced). Returns the new base index (<= index); the log begins after it. */
uint64_t raftlog_trim(struct raftlog *log, uint64_t index);

/* Returns true if the disk is so full that the node should accept only releases and renewals. That is the
 * case if the spare segment or the ballast (ballast.h) cannot be created, or if they would leave the state
 * less than one segment of space. At most once per second of now_ms, it checks the disk and tries to
 * create both. */
bool raftlog_full(struct raftlog *log, uint64_t now_ms);
/* Returns true if the log has no spare, and no trim can be expected to provide one in time. */
bool raftlog_is_cornered(const struct raftlog *log);
/* Creates the spare, even if that leaves the state only an eighth of a segment. */
void raftlog_claim_spare(struct raftlog *log);
/* Informs the log of how many unused bytes the state's file contains. They count as free space for the
 * state and can substitute for the ballast. */
void raftlog_state_free(struct raftlog *log, uint64_t bytes);
/* Informs the log that the state has taken disk space or released the ballast. It measures the free space
 * without taking any, and the next raftlog_full checks the disk again, however recent its last check is. */
void raftlog_disk_changed(struct raftlog *log);
/* Returns the free disk space in bytes as of the last check. */
uint64_t raftlog_disk_free(const struct raftlog *log);
/* Returns true if the disk was full or had less than one segment free at the last check. The caller should
 * then keep the log as short as possible. */
bool raftlog_short(const struct raftlog *log);

/* Returns the index to pass to raftlog_trim in order to keep the last `segments` segments. */
uint64_t raftlog_before_last(const struct raftlog *log, size_t segments);

/* Returns the size of the log on disk, including the spare segment. */
uint64_t raftlog_bytes(const struct raftlog *log);

#endif
