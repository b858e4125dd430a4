/* The LMDB handles and helpers that the state modules share. */
#ifndef COORDD_STORAGE_STATE_INTERNAL_H
#define COORDD_STORAGE_STATE_INTERNAL_H

#include "coord/store/key.h"
#include "coord/store/stored.h"
#include "storage/staged_apply.h"
#include "storage/state.h"

#include <lmdb.h>
#include <stdatomic.h>

enum { TOUCHED_PAGES = 1 << 16, SOUGHT_MAX = 64 };

/* Each kind of row has its own cursor, because successive lookups within a kind are often on the same page. */
struct stored_cursor {
    MDB_cursor *handle; /* NULL until the first use in this read transaction */
    struct slice key;   /* the row at the cursor; empty if there is none */
    MDB_val data;       /* its value and checksum */
    bool checked;       /* the checksum has been verified */
    /* If sought_size is not 0, `key` is the first row at or after `sought`. */
    uint8_t sought_size, sought[SOUGHT_MAX];
};

/* Reads of the last commit, by the thread that uses the rows. */
struct stored_reader {
    MDB_txn *txn; /* NULL until the first read after a commit */
    struct stored_cursor cursors[256];
    /* The pages that the changes since the last freeze will rewrite: a bitmap by hashed address, and the
     * number of its bits that are set. */
    uint64_t touched[TOUCHED_PAGES / 64];
    size_t pages;
};

/* The write transaction, which belongs to the thread that is committing. */
struct stored_writer {
    MDB_txn *txn;
    MDB_cursor *cursor;
    struct key last; /* the greatest key when the transaction began */
};

struct stored {
    MDB_env *env;
    MDB_dbi dbi, about;
    atomic_uint views; /* number of open views; they point into the map */
    struct stored_reader reader;
    struct stored_writer writer;
};

/* The changes that were frozen for a commit. While it is in progress, the background thread reads this. */
struct frozen {
    struct state_mark mark;
    uint64_t level; /* the cluster feature level as of the mark */
    size_t work;    /* the total of marks and changes up to the mark */
    size_t pages;   /* see state_pages */
};

/* What one commit leaves for the next. It belongs to the thread that is committing. */
struct writing {
    size_t unreusable_pages; /* an estimate of the pages that the last transaction replaced */
    bool mark_rewritten;     /* a failed commit has made those pages reusable with a transaction of its own */
    bool staged;             /* LMDB holds staged changes (staged.h) */
    uint64_t staged_bytes;
    struct staged_progress progress;
};

struct state {
    struct stored stored;
    struct rows *rows;
    uint64_t cluster, node;
    struct state_mark mark, committed, synced;
    size_t marks;          /* how often the mark has been set */
    size_t committed_work; /* frozen.work of the last commit */
    struct frozen frozen;
    struct writing writing;
    bool is_staged; /* writing.staged as of the last commit that has ended */
    struct flusher *flusher;
    enum { COMMIT_NONE, COMMIT_IN_BACKGROUND, COMMIT_DONE_IN_PLACE } commit;
    int result_in_place;
    unsigned failures;     /* consecutive commits that found the disk full */
    bool had_large_commit; /* since memory was last returned to the system */
    struct state_space space;
    char dir[512];
};

/* Writes the mark of state->frozen in the open write transaction. `staged` specifies whether the mark
 * includes staged changes. Returns an LMDB error. */
int state_put_mark(struct state *state, bool staged);
/* Writes the stored mark again in the open write transaction. */
void state_rewrite_mark(struct stored *stored);
/* Replaces the frozen rows with the staged changes that remain to be applied. */
void state_load_staged(struct state *state);
/* Updates state->space from the last commit, and grows the map. No commit may be in progress. */
void state_measure(struct state *state);

/* Returns the read transaction, and begins one at the newest commit if there is none. */
MDB_txn *stored_reading(struct stored *stored);
/* Ends the read transaction, if there is one. */
void stored_end_reading(struct stored *stored);
/* Opens stored->writer.cursor for stored_put and stored_delete. The caller closes it. */
void stored_begin_writing(struct stored *stored);
/* Writes the frozen rows in the open write transaction. */
void stored_write_frozen(struct stored *stored, const struct rows *rows);
/* Verifies the checksum of a stored row and returns the value without it. A wrong checksum terminates the
 * process. */
struct slice stored_checked(struct slice key, const MDB_val *found);
/* Terminates the process if `error` is an LMDB error. */
void state_must(int error, const char *what);

static inline MDB_val state_val(struct slice bytes)
{
    return (MDB_val){bytes.size, (void *)bytes.data};
}

#endif
