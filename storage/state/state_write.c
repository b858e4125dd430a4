/* See state_write.h. */
#include "storage/state/state_write.h"

#include "base/resource.h"
#include "coord/level.h"
#include "storage/disk.h"
#include "storage/progress.h"
#include "storage/state/state_internal.h"

#include <errno.h>
#include <stdio.h>

enum {
    PATH_SIZE = 1024,
    /* New data never takes this much of the space, so that deletes can always be staged and applied. */
    RESERVE_BYTES = 2 * 1024 * 1024,
    PIECES_BYTES = 256 * 1024, /* Staging leaves this much space for the first pieces. */
    PIECE_PAGES_MAX = 2048
};

/* One attempt to commit. */
struct attempt {
    struct state *state;
    enum pacing pacing;
    int64_t disk_free; /* negative if unknown */
    uint64_t room;     /* the free bytes on the disk and inside the file */
    uint64_t reserve;  /* the space of RESERVE_BYTES of staged changes */
};

static struct attempt attempt_of(struct state *state, enum pacing pacing)
{
    int64_t disk_free = disk_free_bytes(state->dir);
    return (struct attempt){state, pacing, disk_free,
                            disk_free < 0 ? INT64_MAX : (uint64_t)disk_free + state->space.free_bytes,
                            staged_space(&state->stored, RESERVE_BYTES)};
}

/* LMDB does not report its free pages, only those of each table. Tables 0 and 1 and two meta pages are its own. */
static uint64_t used_bytes(const struct stored *stored)
{
    const MDB_dbi tables[] = {0, 1, stored->dbi, stored->about, stored->nodes, stored->pieces};
    MDB_stat facts = {0};
    uint64_t pages = META_PAGES;
    size_t count = sizeof tables / sizeof *tables - (stored->writer.is_extended ? 0 : 2);
    for (size_t i = 0; i < count; i++) {
        state_must(mdb_stat(stored->writer.txn, tables[i], &facts), "measure");
        pages += facts.ms_branch_pages + facts.ms_leaf_pages + facts.ms_overflow_pages;
    }
    return pages * facts.ms_psize;
}

/* --- one transaction --- */

static bool can_allocate(const struct state *state, uint64_t bytes)
{
    char path[PATH_SIZE];
    snprintf(path, sizeof path, "%s/probe", state->dir);
    disk_remove(path);
    int file = disk_open(path, true);
    int error = file < 0 ? file : disk_allocate(file, bytes);
    if (file >= 0) disk_close(file);
    disk_remove(path);
    return error != -ENOSPC;
}

/* LMDB reports a write that a full disk has cut short as EIO, so the disk itself must show whether it lacks
 * the space for the transaction. The free space before the commit counts too, because another thread may
 * remove a file between the failure and the probe. */
static bool disk_was_full(const struct attempt *attempt, size_t pages)
{
    enum { LEAST_BYTES = 1024 * 1024 };
    uint64_t needed = LEAST_BYTES + (uint64_t)pages * 2 * STATE_PAGE_BYTES;
    return (attempt->disk_free >= 0 && (uint64_t)attempt->disk_free < needed) ||
           !can_allocate(attempt->state, needed);
}

/* Returns an LMDB error. */
static int try_to_begin(struct state *state)
{
    struct stored *stored = &state->stored;
    struct stored_writer *writer = &stored->writer;
    int error = stored_begin(stored, 0, &writer->txn);
    if (error) return error;
    pthread_mutex_lock(&stored->changing);
    page_commit_begin(&writer->pages, stored->file);
    writer->is_extended = stored_is_extended(&writer->pages.before, &writer->packer.saved_bytes);
    writer->may_pack = state->frozen.level >= PACKED_VALUES_LEVEL;
    stored->scrub.written = stored->scrub.committed;
    return 0;
}

static struct stored *begin(const struct attempt *attempt)
{
    state_must(try_to_begin(attempt->state), "begin");
    return &attempt->state->stored;
}

static void end(struct stored *stored, bool committed)
{
    stored->writer.txn = NULL;
    page_commit_end(&stored->writer.pages, committed);
    if (committed) stored->scrub.committed = stored->scrub.written;
    pthread_mutex_unlock(&stored->changing);
}

static int abandon(struct stored *stored)
{
    mdb_txn_abort(stored->writer.txn);
    end(stored, false);
    return -ENOSPC;
}

/* `pages` is an estimate of the transaction's size. A failed flush never counts as a full disk. It may have
 * lost the meta page of the previous commit, which a successful retry would then report as synced. */
static int commit(const struct attempt *attempt, size_t pages)
{
    struct stored *stored = &attempt->state->stored;
    unsigned failed_flushes = pacing_failed_flushes();
    pacing_begin(attempt->pacing);
    int error = mdb_txn_commit(stored->writer.txn);
    pacing_end();
    progress_step();
    if (error < 0) state_fail(error, "commit"); /* These are LMDB's own errors, which damage can cause. */
    end(stored, !error);
    bool may_be_full = error == ENOSPC || error == EDQUOT || error == EIO;
    if (may_be_full && pacing_failed_flushes() == failed_flushes && disk_was_full(attempt, pages))
        return -ENOSPC;
    state_must(error, "commit");
    attempt->state->writing.unreusable_pages = pages;
    return 0;
}

/* LMDB reuses the pages that a transaction has replaced only after one more transaction. This provides that
 * transaction, without changing anything. */
static void make_pages_reusable(const struct attempt *attempt)
{
    struct stored *stored = &attempt->state->stored;
    /* LMDB refuses to begin after a failed write of its meta page. Such a state can still be discarded. */
    if (!attempt->state->writing.unreusable_pages || try_to_begin(attempt->state)) return;
    state_rewrite_mark(stored);
    attempt->state->writing.mark_rewritten = commit(attempt, 0) == 0;
}

/* --- the frozen rows --- */

static int write_whole(const struct attempt *attempt)
{
    struct state *state = attempt->state;
    struct stored *stored = begin(attempt);
    uint64_t before = used_bytes(stored);
    if (state->writing.staged) staged_remove(stored);
    stored_begin_writing(stored, true);
    rows_store_frozen(state->rows);
    stored_end_writing(stored);
    /* Long keys can take several times the space that was estimated from the write buffer. */
    if (used_bytes(stored) + attempt->reserve > before + attempt->room) return abandon(stored);
    state_must(state_put_mark(state, false), "mark");
    int error = commit(attempt, state->frozen.pages);
    if (!error) state->writing = (struct writing){.unreusable_pages = state->frozen.pages};
    return error;
}

/* Puts that find no space must be staged again together with later deletes, so they need space twice. That is
 * unnecessary if the changes delete much more than they put. */
static uint64_t room_to_stage(const struct staged_size *size, uint64_t replaced_bytes)
{
    enum { MUCH_MORE = 4 };
    uint64_t needed = size->bytes + (size->bytes < PIECES_BYTES ? size->bytes : PIECES_BYTES);
    if (size->deleted_bytes < MUCH_MORE * size->put_bytes && size->put_bytes > replaced_bytes)
        needed += size->put_bytes - replaced_bytes;
    return needed;
}

static int write_staged(const struct attempt *attempt)
{
    struct state *state = attempt->state;
    struct stored *stored = begin(attempt);
    staged_remove(stored);
    struct staged_size size = staged_write(stored, state->rows, attempt->room);
    if (room_to_stage(&size, state->writing.staged_bytes) > attempt->room) return abandon(stored);
    state_must(state_put_mark(state, true), "mark");
    size_t pages = (size_t)(size.bytes / STATE_PAGE_BYTES) + 1;
    int error = commit(attempt, pages);
    if (!error)
        state->writing =
            (struct writing){.unreusable_pages = pages, .staged = true, .staged_bytes = size.bytes};
    return error;
}

/* LMDB keeps the pages of a transaction in memory, so a buffer that has grown over many failures is staged even
 * if the disk has space again. */
int state_write_frozen(struct state *state, enum pacing pacing)
{
    struct attempt attempt = attempt_of(state, pacing);
    uint64_t bytes = (uint64_t)state->frozen.pages * STATE_PAGE_BYTES;
    bool fits = bytes + state->writing.unreusable_pages * STATE_PAGE_BYTES + attempt.reserve <= attempt.room;
    bool has_grown = state->failures > 1 && bytes > write_buffer_maximum();
    int error = fits && !has_grown ? write_whole(&attempt) : -ENOSPC;
    if (error && state->failures) error = write_staged(&attempt);
    if (error) make_pages_reusable(&attempt);
    return error;
}

/* --- the staged changes --- */

/* Puts must leave the reserve, and the space to stage the remaining ones again. */
static int write_piece(const struct attempt *attempt, size_t pages)
{
    struct writing *writing = &attempt->state->writing;
    struct staged_progress progress = writing->progress;
    struct stored *stored = begin(attempt);
    uint64_t before = used_bytes(stored);
    staged_apply(stored, &progress, pages);
    uint64_t after = used_bytes(stored);
    if (writing->progress.phase == STAGED_PUTS && after > before &&
        after - before + writing->staged_bytes + attempt->reserve > attempt->room)
        return abandon(stored);
    bool done = progress.phase == STAGED_DONE;
    if (done) state_must(state_put_mark(attempt->state, false), "mark");
    /* One large value can exceed the size of a piece. */
    int error = commit(attempt, pages + (size_t)(after > before ? after - before : 0) / STATE_PAGE_BYTES);
    if (error) return error;
    writing->progress = progress;
    if (done) *writing = (struct writing){.unreusable_pages = writing->unreusable_pages};
    return 0;
}

/* A piece takes a small part of the space, because the pages that the last two pieces replaced are not reusable
 * yet. The free space can be smaller than it seems, so a piece that fails is tried again in smaller sizes. */
int state_write_piece(struct state *state, enum pacing pacing)
{
    enum { SHARE = 8 };
    struct attempt attempt = attempt_of(state, pacing);
    uint64_t share = attempt.room / SHARE / STATE_PAGE_BYTES + 1;
    for (size_t pages = share < PIECE_PAGES_MAX ? (size_t)share : PIECE_PAGES_MAX; pages; pages /= 4)
        if (!write_piece(&attempt, pages)) return 0;
    make_pages_reusable(&attempt);
    return -ENOSPC;
}
