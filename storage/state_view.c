#include "storage/state_view.h"

#include "base/check.h"
#include "base/memory.h"
#include "storage/progress.h"
#include "storage/state_internal.h"

struct state_view {
    struct stored *stored;
    MDB_txn *txn;
    MDB_cursor *cursor;
};

struct state_view *state_view_open(struct state *state)
{
    CHECK(!state_committing(state));
    struct stored *stored = &state->stored;
    struct state_view *view = memory_new(sizeof *view);
    view->stored = stored;
    atomic_fetch_add(&stored->views, 1);
    state_must(mdb_txn_begin(stored->env, NULL, MDB_RDONLY, &view->txn), "view");
    state_must(mdb_cursor_open(view->txn, stored->dbi, &view->cursor), "view");
    return view;
}

bool state_view_next(struct state_view *view, struct slice *key, struct slice *value)
{
    MDB_val k, v;
    int error = mdb_cursor_get(view->cursor, &k, &v, MDB_NEXT);
    if (error == MDB_NOTFOUND) return false;
    state_must(error, "view");
    *key = slice_of(k.mv_data, k.mv_size);
    *value = stored_checked(*key, &v);
    progress_step();
    return true;
}

void state_view_close(struct state_view *view)
{
    mdb_cursor_close(view->cursor);
    mdb_txn_abort(view->txn);
    atomic_fetch_sub(&view->stored->views, 1);
    free(view);
}
