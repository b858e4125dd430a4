/* The applied state: the state machine's rows in LMDB (DIR/data.mdb). The mark, which holds the applied
 * index, term, entry time and digest, is committed in the same transaction as the rows.
 *
 * One write transaction stays open across iterations of the event loop, until state_commit. A crash loses
 * at most the uncommitted changes and the last commit, and the node replays them from the log.
 *
 * This module implements the backing store of the rows (lib/coord/store/stored.h). Each row carries a
 * CRC-32C. A wrong checksum terminates the process, and so does every LMDB error except a full disk at
 * commit.
 *
 * LMDB binds a write transaction to a thread. The transaction begins with the first use of the rows after
 * state_open or state_commit. From then until the next state_commit, all calls must come from one thread. */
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
/* Closes the state without committing. */
void state_close(struct state *state);
/* Rolls back uncommitted changes. Only state_close may follow, and it may then be called from any thread. */
void state_abandon(struct state *state);

struct rows *state_rows(struct state *state);
/* Returns the position that was last set, with the current digest of the rows. */
struct state_mark state_mark(const struct state *state);
/* Returns the mark of the last commit. */
struct state_mark state_committed(const struct state *state);
/* Returns the newest mark that is certain to survive a power loss. This is normally the commit before the
 * last one, because a commit's meta page is flushed only by the next commit or by state_sync. */
struct state_mark state_synced(const struct state *state);
/* Records the entry that was just applied. The digest is maintained automatically. */
void state_set_mark(struct state *state, uint64_t applied, uint64_t term, uint64_t time_ms);

/* Returns the amount of uncommitted work: one unit for each mark, put and delete, and for each 4 KiB of a
 * large value. */
size_t state_dirty(const struct state *state);
/* Estimates how many 4 KiB pages the next commit will write, to within a factor of two. The duration of
 * the commit grows with this number. Above 100,000 pages, LMDB would start writing to the disk before the
 * commit. */
size_t state_pages(const struct state *state);
/* The size of the state file and of its free pages as of the last commit. Commits reuse free pages before
 * they grow the file. */
struct state_space {
    uint64_t file_bytes, free_bytes;
    uint64_t map_bytes; /* the file cannot exceed this size; commits raise it when they can (state_map.h) */
    bool map_full;      /* the rest of the map is reserved for deletes, releases and renewals */
    bool map_critical;  /* half of that reserve is used; implies map_full */
    bool map_exhausted; /* the file has nearly reached the end of the map; implies map_full */
};
struct state_space state_space(const struct state *state);
/* Commits and flushes all changes (see state_synced). The next use of the rows opens a new transaction.
 * The map may grow even if there is nothing to commit.
 *
 * Returns -ENOSPC if the disk is full. The rows and state_mark are then rolled back to the last commit,
 * the ballast (ballast.h) is removed, and the caller must replay the log from state_mark. */
int state_commit(struct state *state);

/* Adds a row whose key is greater than all existing keys. It is used to copy a state, because appending
 * fills pages completely. */
void state_append(struct state *state, struct slice key, struct slice value);
/* Sets the mark of a state whose rows were copied or received rather than applied. The mark may skip
 * entries but must not go backward. */
void state_adopt_mark(struct state *state, const struct state_mark *mark);
/* Makes the last commit durable. */
void state_sync(struct state *state);

/* Verifies the CRCs, the order and the digest of all rows, and returns their number. Any mismatch
 * terminates the process. */
uint64_t state_check(struct state *state);

#endif
