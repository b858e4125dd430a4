/* The LMDB handles and helpers that the state modules share. */
#ifndef COORDD_STORAGE_STATE_INTERNAL_H
#define COORDD_STORAGE_STATE_INTERNAL_H

#include "coord/store/key.h"
#include "coord/store/stored.h"
#include "storage/state/leaf_tail.h"
#include "storage/state/packed.h"
#include "storage/pages/page_commit.h"
#include "storage/state/staged_apply.h"
#include "storage/state/state.h"
#include "storage/state/state_scrub.h"

#include <endian.h>
#include <lmdb.h>
#include <pthread.h>
#include <stdatomic.h>

enum { TOUCHED_PAGES = 1 << 16, SOUGHT_MAX = 64 };

/* Each kind of row has its own cursor, because successive lookups within a kind are often on the same page. */
struct stored_cursor {
    struct row_cursor at; /* its `file` is NULL while the cursor is closed */
    struct stored_cursor *next_open;
    /* If sought_size is not 0, the cursor is at the first row at or after `sought`. */
    uint8_t sought_size, sought[SOUGHT_MAX];
};

/* Reads of the last commit, by the thread that uses the rows. */
struct stored_reader {
    MDB_txn *txn; /* NULL until the first read after a commit */
    struct page_reader committed;
    struct stored_cursor cursors[256], *open_cursors;
    struct unpacker unpacker;
    /* The pages that the changes since the last freeze will rewrite: a bitmap by hashed number, and their
     * size in pages of STATE_PAGE_BYTES. */
    uint64_t touched[TOUCHED_PAGES / 64];
    size_t pages;
};

/* The write transaction, which belongs to the thread that is committing. */
struct stored_writer {
    MDB_txn *txn;
    struct page_commit pages;
    struct row_cursor cursor, before; /* `before` reads the previous commit for the scrub */
    struct key last;                  /* the greatest slot of the root when the transaction began */
    bool may_pack;                    /* the cluster feature level allows packed values */
    bool is_extended;                 /* see stored_is_extended */
    bool moves_tails; /* false for staged changes, which have no space for the additional pages */
    struct leaf_tail tail;
    struct packer packer;
};

struct stored {
    MDB_env *env;
    struct page_file *file;
    /* A write transaction, a change of the map and a step of the scrub exclude each other. */
    pthread_mutex_t changing;
    struct state_scrub scrub;
    MDB_dbi dbi, about;
    MDB_dbi nodes, pieces; /* valid only in a transaction for which stored_is_extended holds */
    atomic_uint views;     /* number of open views; they point into the map */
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

/* Begins a transaction, and verifies the meta pages from which LMDB has started it. Returns an LMDB error. */
int stored_begin(struct stored *stored, unsigned flags, MDB_txn **txn);
/* Returns the reader of the pages, and begins a read transaction at the newest commit if there is none. */
struct page_reader *stored_reading(struct stored *stored);
void stored_open_cursor(struct stored *stored, struct stored_cursor *cursor);
/* Ends the read transaction, if there is one. */
void stored_end_reading(struct stored *stored);
/* Moves the reader's cursor for the kind to the first row at or after `from`, and returns it. */
struct row_cursor *stored_position(struct stored *stored, struct slice from);
/* These enclose the calls of stored_put and stored_delete in the open write transaction. */
void stored_begin_writing(struct stored *stored, bool moves_tails);
void stored_end_writing(struct stored *stored);
/* Returns true if the state has the tables for long keys and packed values, which the first such row creates. Stores
 * the bytes that compression saves in *saved_bytes. */
bool stored_is_extended(struct page_reader *reader, uint64_t *saved_bytes);
/* Opens those tables in the open write transaction. Returns an LMDB error. */
int stored_open_extension(struct stored *stored, unsigned flags);
/* Terminates the process with a message for this LMDB error. */
_Noreturn void state_fail(int error, const char *what);

static inline void state_must(int error, const char *what)
{
    if (error) state_fail(error, what);
}

/* Returns how much one page of the file counts in the estimates (STATE_PAGE_BYTES). */
static inline size_t stored_page_weight(const struct stored *stored)
{
    return (stored->file->page_size + STATE_PAGE_BYTES - 1) / STATE_PAGE_BYTES;
}

/* Returns the space of a put with MDB_RESERVE. In a damaged page, LMDB may succeed without reserving any. */
static inline uint8_t *state_reserved(MDB_val value)
{
    if (!value.mv_data) state_fail(MDB_CORRUPTED, "put");
    return value.mv_data;
}

static inline MDB_val state_val(struct slice bytes)
{
    return (MDB_val){bytes.size, (void *)bytes.data};
}

#endif
