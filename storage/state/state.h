/* The applied state: the state machine's rows in LMDB (DIR/data.mdb). The mark, which holds the applied
 * index, term, entry time and digest, is committed in the same transaction as the rows.
 *
 * Changes stay in the write buffer of the rows until a commit, and reads go through that buffer to an LMDB
 * read transaction. A commit freezes the buffer and writes it in one write transaction, normally on a
 * background thread while the rows remain in use. A crash loses at most the uncommitted changes and the last
 * commit, and the node replays them from the log.
 *
 * This module implements the backing store of the rows (lib/coord/store/stored.h). It verifies the whole
 * file when it opens it, and each page when it reads it (page_file.h). Damage stops the node (base/damage.h), and
 * so does every LMDB error except a full disk at commit.
 *
 * Any thread may use a state, but only one at a time. */
#ifndef COORDD_STORAGE_STATE_H
#define COORDD_STORAGE_STATE_H

#include "coord/store/rows.h"

struct state;

struct state_mark {
    uint64_t applied, term; /* the last applied entry; 0 in a new state */
    uint64_t time_ms;       /* the time of that entry */
    uint64_t digest;        /* see rows_digest */
};

/* Creates `dir` with an empty state, which is made durable under a temporary name and then renamed.
 * Returns 0, or a negative errno with the reason in `error`. */
int state_create(const char *dir, uint64_t cluster, uint64_t node, char *error, size_t error_size);
/* Opens the state, whose contents are durable on return. Returns NULL, with a message for the operator in
 * `error`, if it is damaged, has an unsupported format, or belongs to a different node. map_bytes is the
 * initial size of the memory map (state_map.h); 0 selects 64 GiB, or 4 GiB under sanitizers. */
struct state *state_open(const char *dir, uint64_t cluster, uint64_t node, size_t map_bytes, char *error,
                         size_t error_size);
/* Waits for a commit that is in progress, and closes the state without committing the other changes. */
void state_close(struct state *state);

struct rows *state_rows(struct state *state);
/* Makes later reads verify again the pages of which they have no copy (page_reader.h). Call it between two turns of the
 * event loop. It invalidates the slices that the rows have returned. */
void state_release_pages(struct state *state);
/* Returns the position that was last set, with the current digest of the rows. */
struct state_mark state_mark(const struct state *state);
/* Returns the mark of the last commit that has ended successfully. */
struct state_mark state_committed(const struct state *state);
/* Returns the mark of the commit that began last. */
struct state_mark state_frozen(const struct state *state);
/* Returns the newest mark that is certain to survive a power loss. This is normally the commit before the
 * last one, because a commit's meta page is flushed only by the next commit or by state_sync. */
struct state_mark state_synced(const struct state *state);
/* Records the entry that was just applied. The digest is maintained automatically. */
void state_set_mark(struct state *state, uint64_t applied, uint64_t term, uint64_t time_ms);

/* Returns the amount of uncommitted work, including that of a commit in progress: one unit for each mark,
 * put and delete, and for each 4 KiB of a large value. */
size_t state_dirty(const struct state *state);
/* All estimates count pages of this size. A larger page of the file counts as several. */
enum { STATE_PAGE_BYTES = 4096 };
/* Estimates the size of the changes since the last commit began, in pages of STATE_PAGE_BYTES. The duration and
 * the memory of the next commit grow with this number. */
size_t state_pages(const struct state *state);
/* Returns the memory of all buffered changes, including the frozen ones. */
size_t state_buffer_bytes(const struct state *state);
/* Returns true if committed changes are staged (staged.h). Until they are applied, each commit applies one
 * piece of them and nothing newer, and state_dirty is not 0. */
bool state_is_staged(const struct state *state);
/* The size of the state file and of its free pages as of the last commit. Commits reuse free pages before
 * they grow the file. */
struct state_space {
    uint64_t file_bytes, free_bytes;
    uint64_t
        saved_bytes;    /* by compression; a snapshot or a backup needs them in addition to the used pages */
    uint64_t map_bytes; /* the file cannot exceed this size; commits raise it when they can (state_map.h) */
    bool map_full;      /* the rest of the map is reserved for deletes, releases and renewals */
    bool map_critical;  /* half of that reserve is used; implies map_full */
    bool map_exhausted; /* the file has nearly reached the end of the map; implies map_full */
    bool missed_writes; /* LMDB has written to the file without passing through pacing.h */
};
struct state_space state_space(const struct state *state);

/* Returns the end of the file to the file system, if only failed commits have written to it. No commit may be in
 * progress. */
void state_release_tail(struct state *state);

/* Starts to commit all changes so far on a background thread, which then calls `ended`. If no thread can be
 * created, the caller's thread does both. The changes must be those of whole entries. No other commit may be
 * in progress. If `ended` is NULL, the caller is going to wait, so the commit does not yield the disk to the log. */
void state_commit_begin(struct state *state, void (*ended)(void *context), void *context);
/* Returns true from state_commit_begin until state_commit_end. */
bool state_committing(const struct state *state);
/* Returns true if a commit is in progress and state_commit_end would not have to wait. */
bool state_commit_is_done(const struct state *state);
/* Waits for the commit (see also state_synced), and stores its duration in *took_us.
 *
 * Returns -ENOSPC if the disk is full. The ballast (ballast.h) is then removed, and the rows and state_mark
 * keep all changes. The next commit retries only the changes of the failed one, so that it needs no more
 * space. After that, each attempt includes all changes, because the newer ones may have deleted rows. A
 * retry that does not fit either stages the changes, if there is space for that. */
int state_commit_end(struct state *state, uint64_t *took_us);
/* Commits all changes on the caller's thread, after any commit that is in progress. Returns 0 or -ENOSPC. The
 * map may grow even if there is nothing to commit. */
int state_commit(struct state *state);

/* Sets the mark of a state whose rows were copied or received rather than applied. The mark may skip
 * entries but must not go backward. */
void state_adopt_mark(struct state *state, const struct state_mark *mark);
/* Makes the last commit durable. */
void state_sync(struct state *state);

/* Verifies the CRCs, the order and the digest of all rows, and returns their number. Any mismatch
 * terminates the process. */
uint64_t state_check(struct state *state);

#endif
