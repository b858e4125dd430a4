/* The LMDB handles and helpers that the state modules share. */
#ifndef COORDD_STORAGE_STATE_INTERNAL_H
#define COORDD_STORAGE_STATE_INTERNAL_H

#include "coord/store/key.h"
#include "coord/store/stored.h"
#include "storage/state.h"

#include <lmdb.h>
#include <pthread.h>
#include <stdatomic.h>

enum { TOUCHED_PAGES = 1 << 16 };

struct stored {
    MDB_env *env;
    MDB_dbi dbi, about;
    atomic_uint views;       /* number of open read transactions; they point into the map */
    MDB_txn *txn;            /* NULL between a commit and the next use */
    MDB_cursor *cursor;      /* cursor on `dbi`, open as long as `txn` is */
    struct slice key, value; /* the row at the cursor; `key` is empty if that is unknown */
    /* The argument of the seek that positioned the cursor. If it is set and `key` is empty, the row that
     * was found has been deleted since. */
    struct key sought;
    pthread_t owner; /* the thread that began `txn` */
    size_t pages;    /* bits set in `touched`, plus the pages of large values */
    /* bitmap of the pages changed since the last commit, by hashed address */
    uint64_t touched[TOUCHED_PAGES / 64];
};

/* Returns the open write transaction, and begins one if there is none. */
MDB_txn *stored_transaction(struct stored *stored);
/* Verifies the checksum of a stored row and returns the value without it. A wrong checksum terminates the
 * process. */
struct slice stored_checked(struct slice key, const MDB_val *found);
/* Terminates the process if `error` is an LMDB error. */
void state_must(int error, const char *what);
struct stored *state_stored(struct state *state);

/* Invalidates the cached cursor position. */
static inline void stored_invalidate_cursor(struct stored *stored)
{
    stored->key = (struct slice){0};
    stored->sought.size = 0;
}

static inline MDB_val state_val(struct slice bytes)
{
    return (MDB_val){bytes.size, (void *)(uintptr_t)bytes.data};
}

#endif
