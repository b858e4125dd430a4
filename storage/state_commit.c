/* The commits of the state. Only write_frozen runs on the background thread. It shares the frozen rows and
 * state->frozen with the thread that uses the state, and neither changes them until the commit has ended.
 *
 * The read transaction stays at the previous commit until then, so that the frozen rows and the backing store
 * change in one step. This pins no additional pages, because LMDB never reuses those of the previous commit. */
#include "storage/state_internal.h"

#include "base/check.h"
#include "coord/level.h"
#include "storage/ballast.h"
#include "storage/disk.h"
#include "storage/flusher.h"
#include "storage/pacing.h"
#include "storage/progress.h"
#include "storage/state_map.h"

#include <errno.h>
#include <malloc.h>
#include <stdio.h>

enum { PAGE_BYTES = 4096, PATH_SIZE = 1024 };

static size_t total_work(const struct state *state)
{
    return state->marks + rows_changes(state->rows);
}

size_t state_dirty(const struct state *state)
{
    return total_work(state) - state->committed_work;
}

size_t state_pages(const struct state *state)
{
    return state->stored.reader.pages + rows_buffered(state->rows) / PAGE_BYTES;
}

/* --- writing --- */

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
static bool disk_was_full(const struct state *state, int64_t free_before)
{
    enum { LEAST_BYTES = 1024 * 1024 };
    uint64_t needed = LEAST_BYTES + (uint64_t)state->frozen.pages * 2 * PAGE_BYTES;
    return (free_before >= 0 && (uint64_t)free_before < needed) || !can_allocate(state, needed);
}

/* Returns 0 or -ENOSPC. A failed flush never counts as a full disk. It may have lost the meta page of the
 * previous commit, which a successful retry would then report as synced. */
static int write_frozen(struct state *state, enum pacing pacing)
{
    struct stored *stored = &state->stored;
    int64_t free_before = disk_free_bytes(state->dir);
    state_must(mdb_txn_begin(stored->env, NULL, 0, &stored->writer.txn), "begin");
    stored_write_frozen(stored, state->rows);
    state_must(state_put_mark(state), "mark");
    unsigned failed_flushes = pacing_failed_flushes();
    pacing_begin(pacing);
    int error = mdb_txn_commit(stored->writer.txn);
    pacing_end();
    progress_step();
    stored->writer.txn = NULL;
    bool may_be_full = error == ENOSPC || error == EDQUOT || error == EIO;
    if (may_be_full && pacing_failed_flushes() == failed_flushes && disk_was_full(state, free_before))
        return -ENOSPC;
    state_must(error, "commit");
    return 0;
}

static int write_in_background(void *context)
{
    progress_commit_begin();
    int error = write_frozen(context, PACING_GENTLE);
    progress_commit_end();
    return error;
}

/* --- beginning and ending --- */

static void freeze(struct state *state)
{
    struct stored_reader *reader = &state->stored.reader;
    size_t retried_pages = state->failures ? state->frozen.pages : 0;
    state->frozen = (struct frozen){.mark = state_mark(state),
                                    .level = level_of(state->rows),
                                    .work = total_work(state),
                                    .pages = retried_pages + state_pages(state)};
    rows_freeze(state->rows);
    reader->pages = 0;
    memset(reader->touched, 0, sizeof reader->touched);
}

static int conclude(struct state *state, int error)
{
    if (error) {
        state->failures++;
        ballast_drop(state->dir);
    } else {
        state->failures = 0;
        state->synced = state->committed;
        state->committed = state->frozen.mark;
        state->committed_work = state->frozen.work;
        stored_end_reading(&state->stored);
        rows_drop_frozen(state->rows);
    }
    state_measure(state);
    return error;
}

/* malloc keeps the memory of large write buffers for the next ones. It is returned when the writes pause. */
static void release_memory(struct state *state)
{
    enum { LARGE_PAGES = 512 };
    state->had_large_commit |= state->frozen.pages >= LARGE_PAGES;
    if (!state->had_large_commit || state_dirty(state)) return;
    state->had_large_commit = false;
    malloc_trim(0);
}

void state_commit_begin(struct state *state, void (*ended)(void *context), void *context)
{
    CHECK(state->commit == COMMIT_NONE);
    if (state->failures != 1) freeze(state);
    stored_reading(&state->stored); /* If it began later, it might see this commit. */
    state->commit = COMMIT_IN_BACKGROUND;
    if (flusher_begin_with(state->flusher, write_in_background, state, ended, context)) return;
    state->commit = COMMIT_DONE_IN_PLACE;
    state->result_in_place = write_frozen(state, PACING_FAST);
    ended(context);
}

bool state_committing(const struct state *state)
{
    return state->commit != COMMIT_NONE;
}

bool state_commit_is_done(const struct state *state)
{
    return state->commit == COMMIT_IN_BACKGROUND ? flusher_is_done(state->flusher) : state_committing(state);
}

int state_commit_end(struct state *state, uint64_t *took_us)
{
    CHECK(state_committing(state));
    *took_us = 0;
    int error =
        state->commit == COMMIT_IN_BACKGROUND ? flusher_end(state->flusher, took_us) : state->result_in_place;
    state->commit = COMMIT_NONE;
    conclude(state, error);
    release_memory(state);
    return error;
}

int state_commit(struct state *state)
{
    uint64_t took_us;
    if (state_committing(state)) state_commit_end(state, &took_us); /* A failure is retried below. */
    if (!state_dirty(state)) {
        state_map_fit(&state->stored, &state->space);
        return 0;
    }
    freeze(state);
    return conclude(state, write_frozen(state, PACING_FAST));
}

void state_sync(struct state *state)
{
    CHECK(!state_committing(state));
    state_must(mdb_env_sync(state->stored.env, 1), "sync");
    state->synced = state->committed;
}
