/* The commits of the state. Only state_write.c runs on the background thread. It shares the frozen rows and
 * state->frozen with the thread that uses the state, and neither changes them until the commit has ended.
 *
 * The read transaction stays at the previous commit until then, so that the frozen rows and the backing store
 * change in one step. This pins no additional pages, because LMDB never reuses those of the previous commit. */
#include "storage/state/state_internal.h"

#include "base/check.h"
#include "coord/level.h"
#include "storage/state/ballast.h"
#include "storage/flusher.h"
#include "storage/progress.h"
#include "storage/state/state_map.h"
#include "storage/state/state_write.h"

#include <malloc.h>
#include <unistd.h>

static size_t total_work(const struct state *state)
{
    return state->marks + rows_changes(state->rows);
}

size_t state_dirty(const struct state *state)
{
    return total_work(state) - state->committed_work + state->is_staged;
}

struct state_mark state_frozen(const struct state *state)
{
    return state->frozen.mark;
}

bool state_is_staged(const struct state *state)
{
    return state->is_staged;
}

size_t state_buffer_bytes(const struct state *state)
{
    return rows_buffer_bytes(state->rows);
}

size_t state_pages(const struct state *state)
{
    return state->stored.reader.pages + rows_buffered(state->rows) / STATE_PAGE_BYTES;
}

/* --- writing --- */

/* Staged changes are applied before newer ones are committed, unless that has failed. */
static bool next_is_piece(const struct state *state)
{
    return state->writing.staged && !state->failures;
}

static int write_next(struct state *state, enum pacing pacing)
{
    return next_is_piece(state) ? state_write_piece(state, pacing) : state_write_frozen(state, pacing);
}

static int write_in_background(void *context)
{
    progress_commit_begin();
    int error = write_next(context, PACING_GENTLE);
    progress_commit_end();
    return error;
}

static int write_at_full_speed(void *context)
{
    progress_commit_begin();
    int error = write_next(context, PACING_FAST);
    progress_commit_end();
    return error;
}

static void ignore_end(void *context)
{
    (void)context;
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

void state_load_staged(struct state *state)
{
    state->writing.staged = state->is_staged = true;
    state->writing.staged_bytes = staged_load(&state->stored, state->rows, &state->frozen.pages);
}

/* The frozen rows stay until the last piece is applied, so that reads never depend on the staged changes. After
 * a failed piece they are loaded again, because newer changes can be merged only into exact ones. */
static int conclude(struct state *state, int error)
{
    if (!error || state->writing.mark_rewritten) stored_end_reading(&state->stored);
    state->writing.mark_rewritten = false;
    if (error) {
        if (next_is_piece(state)) state_load_staged(state);
        state->failures++;
        ballast_drop(state->dir);
    } else {
        state->failures = 0;
        state->synced = state->committed;
        state->committed = state->frozen.mark;
        state->committed_work = state->frozen.work;
        state->is_staged = state->writing.staged;
        if (!state->is_staged) rows_drop_frozen(state->rows);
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
    bool repeats = state->failures == 1 && !state->is_staged;
    if (!repeats && !next_is_piece(state)) freeze(state);
    stored_reading(&state->stored); /* If it began later, it might see this commit. */
    state->commit = COMMIT_IN_BACKGROUND;
    int (*work)(void *) = ended ? write_in_background : write_at_full_speed;
    if (!ended) ended = ignore_end;
    if (flusher_begin_with(state->flusher, work, state, ended, context)) return;
    state->commit = COMMIT_DONE_IN_PLACE;
    state->result_in_place = write_next(state, PACING_FAST);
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
    int error = 0;
    while (!error && state_dirty(state)) {
        if (!next_is_piece(state)) freeze(state);
        error = conclude(state, write_next(state, PACING_FAST));
    }
    return error;
}

/* If the file cannot be truncated, its end remains free space for the state. */
void state_release_tail(struct state *state)
{
    int file;
    CHECK(!state_committing(state));
    state_must(mdb_env_get_fd(state->stored.env, &file), "measure");
    uint64_t end = (page_file_meta(state->stored.file)->last_page + 1) * state->stored.file->page_size;
    if (state->space.file_bytes > end && ftruncate(file, (off_t)end) == 0) state_measure(state);
}

void state_sync(struct state *state)
{
    CHECK(!state_committing(state));
    state_must(mdb_env_sync(state->stored.env, 1), "sync");
    state->synced = state->committed;
}
