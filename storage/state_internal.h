/* What state.c (the environment, the mark, commits) and state_rows.c (what lies beneath the rows) share. */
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
    atomic_uint views;                    /* open read transactions, which point into the map */
    MDB_txn *txn;                         /* NULL between a commit and the next use */
    MDB_cursor *cursor;                   /* on dbi, as long as txn is open */
    struct slice key, value;              /* of the row on which it stands; no key: it is not known */
    struct key sought;                    /* with which it was found; without `key`: it was deleted since */
    pthread_t owner;                      /* of txn */
    size_t pages;                         /* bits of `touched`, and large values */
    uint64_t touched[TOUCHED_PAGES / 64]; /* pages written to since the last commit, by their addresses */
};

/* The open write transaction; begins one when there is none. */
MDB_txn *stored_transaction(struct stored *stored);
/* The value within what is stored under the key; a wrong checksum ends the process. */
struct slice stored_checked(struct slice key, const MDB_val *found);
/* Ends the process when LMDB reports an error. */
void state_must(int error, const char *what);
struct stored *state_stored(struct state *state);

/* Nothing is known of where the cursor stands. */
static inline void stored_forget_place(struct stored *stored)
{
    stored->key = (struct slice){0};
    stored->sought.size = 0;
}

static inline MDB_val state_val(struct slice bytes)
{
    return (MDB_val){bytes.size, (void *)(uintptr_t)bytes.data};
}

#endif
