/* state.h, state_view.h and datadir.h in memory, with the same crash semantics: a crash falls back to the
 * last commit or, since its own meta page may not be on the device, to the one before. A commit in the
 * background ends after a seeded time, may find the disk full, and may have reached the disk at a crash. */
#include "tests/sim/world/capacity.h"

#include "base/check.h"
#include "base/failure.h"
#include "base/memory.h"
#include "base/min_max.h"
#include "coord/lineage.h"
#include "coord/store/stored.h"
#include "coordd/process/clock.h"
#include "storage/datadir_internal.h"
#include "storage/first_index.h"
#include "storage/remedy.h"
#include "storage/state/ballast.h"
#include "storage/state/state_view.h"
#include "storage/worker.h"
#include "tests/sim/clients/largest.h"
#include "tests/sim/judges/judge_creation.h"
#include "tests/support/rows_memory.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

struct state {
    const struct sim_node *sim;
    struct sim_image *image;
    struct rows *base; /* owns the backing store of `rows` */
    struct rows *rows;
    struct state_mark mark, frozen_mark;
    size_t marks, frozen_marks, committed_marks; /* how often the mark was set, up to each of these points */
    unsigned failures;
    uint64_t began_ms, until_ms; /* of the commit in progress */
};

static struct sim_image *find(struct sim_node *sim, const char *path)
{
    for (size_t i = 0; i < STATES_MAX; i++)
        if (sim->images[i].used && strcmp(sim->images[i].path, path) == 0) return &sim->images[i];
    return NULL;
}

static void drop(struct sim_image *image)
{
    if (image->synced != image->committed) rows_memory_free(image->synced);
    rows_memory_free(image->committed);
    *image = (struct sim_image){0};
}

/* --- the state --- */

int state_create(const char *dir, uint64_t cluster, uint64_t node, char *error, size_t error_size)
{
    (void)cluster, (void)node, (void)error, (void)error_size;
    struct sim_image *image = sim_current->images;
    CHECK(!find(sim_current, dir) && strlen(dir) < sizeof image->path);
    while (image->used) image++;
    CHECK(image < sim_current->images + STATES_MAX);
    *image = (struct sim_image){.used = true};
    memcpy(image->path, dir, strlen(dir) + 1);
    image->committed = image->synced = rows_memory_new();
    return 0;
}

struct state *state_open(const char *dir, uint64_t cluster, uint64_t node, size_t map_bytes, char *error,
                         size_t error_size)
{
    (void)cluster, (void)node, (void)map_bytes, (void)error, (void)error_size;
    struct state *state = memory_new(sizeof *state);
    state->sim = sim_current;
    state->image = find(sim_current, dir);
    CHECK(state->image);
    state->base = rows_memory_clone(state->image->committed);
    state->mark = state->frozen_mark = state->image->committed_mark;
    state->rows = rows_new(rows_stored(state->base), state->mark.digest, SIZE_MAX);
    return state;
}

void state_close(struct state *state)
{
    uint64_t took_us;
    state->until_ms = 0;
    if (state_committing(state)) state_commit_end(state, &took_us);
    rows_free(state->rows);
    rows_memory_free(state->base);
    free(state);
}

struct rows *state_rows(struct state *state)
{
    return state->rows;
}

struct state_mark state_mark(const struct state *state)
{
    struct state_mark mark = state->mark;
    mark.digest = rows_digest(state->rows);
    return mark;
}

struct state_mark state_committed(const struct state *state)
{
    return state->image->committed_mark;
}

struct state_mark state_synced(const struct state *state)
{
    return state->image->synced_mark;
}

void state_set_mark(struct state *state, uint64_t applied, uint64_t term, uint64_t time_ms)
{
    CHECK(applied == state->mark.applied + 1 && term >= state->mark.term && time_ms >= state->mark.time_ms);
    state->mark = (struct state_mark){.applied = applied, .term = term, .time_ms = time_ms};
    state->marks++;
}

void state_adopt_mark(struct state *state, const struct state_mark *mark)
{
    CHECK(mark->applied >= state->mark.applied);
    state->mark = *mark;
    state->marks++;
}

/* In one life of eight the file is mostly empty, again and again. */
struct state_space state_space(const struct state *state)
{
    bool empty = (world.seed * 0x9e3779b97f4a7c15u >> 40) % 8 == 0 && sim_local_ms(sim_current) / 3000 % 2;
    uint64_t hole_bytes = empty && !world.scenario ? 200 << 20 : 0;
    const struct state_file *file = &state->image->file;
    return (struct state_space){.file_bytes = file->bytes + hole_bytes,
                                .free_bytes = capacity_reusable_bytes(state->sim, file) + hole_bytes,
                                .map_bytes = 1 << 30};
}

size_t state_dirty(const struct state *state)
{
    return state->marks - state->committed_marks + state_is_staged(state);
}

/* In one run of four, each entry counts as many pages, so that the write buffer reaches its limits. */
static size_t pages_per_entry(void)
{
    return !world.scenario && (world.seed * 0x9e3779b97f4a7c15u >> 30) % 4 == 0 ? 256 : 1;
}

size_t state_pages(const struct state *state)
{
    return (state->marks - state->frozen_marks) * pages_per_entry();
}

/* The write buffer takes as much memory as its entries count pages. */
size_t state_buffer_bytes(const struct state *state)
{
    return state_dirty(state) * pages_per_entry() * 4096;
}

/* Staging changes is invisible to the rows, so only their space is simulated. */
bool state_is_staged(const struct state *state)
{
    return state->image->file.pieces > 0;
}

struct state_mark state_frozen(const struct state *state)
{
    return state->frozen_mark;
}

static void freeze(struct state *state)
{
    rows_freeze(state->rows);
    state->frozen_mark = state_mark(state);
    state->frozen_marks = state->marks;
}

static bool next_is_piece(const struct state *state)
{
    return state_is_staged(state) && !state->failures;
}

static int conclude(struct state *state)
{
    struct sim_image *image = state->image;
    image->committing = NULL;
    bool fits = next_is_piece(state)
                    ? capacity_commit_piece(state->sim, &image->file)
                    : capacity_commit(state->sim, &image->file, state->rows, state->failures > 0);
    if (!fits) {
        state->failures++;
        return -ENOSPC;
    }
    if (state->failures) mark(MARK_COMMIT_RETRIED);
    rows_store_frozen(state->rows);
    rows_drop_frozen(state->rows);
    capacity_committed(&image->file, rows_memory_size(state->base));
    state_sync(state);
    image->committed = rows_memory_clone(state->base);
    image->committed_mark = state->frozen_mark;
    state->committed_marks = state->frozen_marks;
    state->failures = 0;
    return 0;
}

/* Simulated paths are not resolved, so the ballast must be named as the log names it. */
static int conclude_or_drop_ballast(struct state *state)
{
    char path[PATH_SIZE];
    if (conclude(state) == 0) return 0;
    snprintf(path, sizeof path, "%s/log", state->sim->data_dir);
    ballast_drop(path);
    return -ENOSPC;
}

void state_commit_begin(struct state *state, void (*ended)(void *context), void *context)
{
    (void)ended, (void)context; /* store_wake schedules the turn instead */
    CHECK(!state_committing(state));
    if (sim_current->state_damaged && draw(4) == 0) damage_found("%s is damaged", state->image->path);
    bool repeats = state->failures == 1 && !state_is_staged(state);
    if (!repeats && !next_is_piece(state)) freeze(state);
    state->image->committing = state;
    state->began_ms = sim_local_ms(sim_current);
    state->until_ms = state->began_ms + disk_commit_ms();
    store_wake(sim_current);
}

bool state_committing(const struct state *state)
{
    return state->image->committing == state;
}

bool state_commit_is_done(const struct state *state)
{
    return state_committing(state) && sim_local_ms(sim_current) >= state->until_ms;
}

int state_commit_end(struct state *state, uint64_t *took_us)
{
    CHECK(state_committing(state));
    if (!state_commit_is_done(state)) {
        mark(MARK_COMMIT_AWAITED);
        disk_block(state->until_ms - sim_local_ms(sim_current));
    }
    *took_us = 1000 * (state->until_ms - state->began_ms);
    return conclude_or_drop_ballast(state);
}

int state_commit(struct state *state)
{
    uint64_t took_us;
    if (state_committing(state)) state_commit_end(state, &took_us);
    int error;
    do {
        if (!next_is_piece(state)) freeze(state);
        error = conclude_or_drop_ballast(state);
    } while (!error && state_dirty(state));
    return error;
}

void store_wake(struct sim_node *sim)
{
    if (sim->node && sim->node->disk.saving.flushing && !sim->node->disk.saving.in_background)
        mark(MARK_SAVE_HELD);
    for (size_t i = 0; i < STATES_MAX; i++) {
        const struct state *state = sim->images[i].committing;
        bool wakes = state && state->until_ms >= sim_local_ms(sim);
        if (wakes && sim->run_at_ms > state->until_ms) sim->run_at_ms = state->until_ms;
    }
}

void store_calm_down(struct sim_node *sim)
{
    enum { USUAL_MS_MAX = 1000 };
    for (size_t i = 0; sim->node && i < STATES_MAX; i++) {
        struct state *state = sim->images[i].committing;
        if (state)
            state->until_ms = lesser(state->until_ms, larger(state->began_ms, world.now_ms) + USUAL_MS_MAX);
    }
}

void state_sync(struct state *state)
{
    struct sim_image *image = state->image;
    if (image->synced != image->committed) rows_memory_free(image->synced);
    image->synced = image->committed;
    image->synced_mark = image->committed_mark;
}

void store_crash(struct sim_node *sim)
{
    for (size_t i = 0; i < STATES_MAX; i++) {
        struct sim_image *image = &sim->images[i];
        if (image->committing && draw(2) && conclude(image->committing) == 0)
            mark(MARK_COMMIT_SURVIVED_CRASH);
        image->committing = NULL;
        image->file.pinned_bytes = image->file.views = 0;
        if (!image->used || draw(2) || image->synced == image->committed) continue;
        rows_memory_free(image->committed);
        image->committed = image->synced;
        image->committed_mark = image->synced_mark;
    }
}

void store_wipe(struct sim_node *sim)
{
    for (size_t i = 0; i < STATES_MAX; i++)
        if (sim->images[i].used) drop(&sim->images[i]);
}

void store_copy(const struct sim_image from[STATES_MAX], struct sim_image to[STATES_MAX])
{
    for (size_t i = 0; i < STATES_MAX; i++) {
        if (to[i].used) drop(&to[i]);
        to[i] = from[i];
        to[i].committing = NULL;
        to[i].file.pinned_bytes = to[i].file.views = 0;
        if (!from[i].used) continue;
        to[i].committed = rows_memory_clone(from[i].committed);
        to[i].synced =
            from[i].synced == from[i].committed ? to[i].committed : rows_memory_clone(from[i].synced);
    }
}

/* --- work beside the node: done at once, but nobody hears of it before some time has passed --- */

struct worker {
    uint64_t until_ms;
};

struct worker *worker_begin(void (*work)(void *context), void *context)
{
    struct worker *worker = memory_new(sizeof *worker);
    worker->until_ms = sim_local_ms(sim_current) + world.now_ms * 0x9e3779b97f4a7c15u % 1500;
    work(context);
    return worker;
}

bool worker_done(const struct worker *worker)
{
    return sim_local_ms(sim_current) >= worker->until_ms;
}

void worker_end(struct worker *worker)
{
    free(worker);
}

void worker_throttle(const atomic_bool *given_up)
{
    (void)given_up;
}

/* --- views --- */

struct state_view {
    struct state_file *file;
    struct rows *rows;
    struct buffer last; /* key, then a zero byte: the least key beyond it */
};

struct state_view *state_view_open(struct state *state)
{
    CHECK(!state_committing(state));
    struct state_view *view = memory_new(sizeof *view);
    view->file = &state->image->file;
    view->file->views++;
    view->rows = rows_memory_clone(state->image->committed);
    return view;
}

bool state_view_next(struct state_view *view, struct slice *key, struct slice *value)
{
    if (!stored_seek(rows_stored(view->rows), buffer_slice(&view->last), key, value)) return false;
    view->last.size = 0;
    buffer_add_slice(&view->last, *key);
    buffer_add_byte(&view->last, 0);
    return true;
}

void state_view_close(struct state_view *view)
{
    CHECK(view->file->views); /* A view must not outlive its state. */
    if (--view->file->views == 0) view->file->pinned_bytes = 0;
    rows_memory_free(view->rows);
    buffer_free(&view->last);
    free(view);
}

/* --- the data directory --- */

void datadir_inside(const struct datadir *directory, const char *name, char path[PATH_SIZE])
{
    snprintf(path, PATH_SIZE, "%s/%s", directory->path, name);
}

int datadir_remove(const char *path)
{
    struct sim_image *image = find(sim_current, path);
    if (image) drop(image);
    return 0;
}

static bool has_log(const struct sim_node *sim)
{
    for (size_t i = 0; i < FILES_MAX; i++)
        if (sim->files[i].linked &&
            (strstr(sim->files[i].path, ".log") || strstr(sim->files[i].path, "/members")))
            return true;
    return false;
}

struct datadir *datadir_take(const char *path, char *error, size_t error_size)
{
    struct datadir *directory = memory_new(sizeof *directory);
    (void)error, (void)error_size;
    snprintf(directory->path, sizeof directory->path, "%s", path);
    directory->fresh = !has_log(sim_current);
    return directory;
}

const char *datadir_passed_on_by(const struct datadir *directory)
{
    return directory->passed_on_by;
}

bool datadir_fresh(const struct datadir *directory)
{
    return directory->fresh;
}

bool datadir_discard(struct datadir *directory, char *error, size_t error_size)
{
    (void)error, (void)error_size;
    disk_wipe(sim_current);
    store_wipe(sim_current);
    return directory->fresh = true;
}

uint64_t datadir_node(struct datadir *directory, char *error, size_t error_size)
{
    (void)error, (void)error_size;
    if (!sim_current->id) sim_current->id = draw(UINT32_MAX) + 1;
    return directory->node = sim_current->id;
}

bool store_create(struct raftlog_creation *creation, char *error, size_t error_size)
{
    char path[PATH_SIZE];
    creation->segment_bytes = largest_segment_bytes();
    creation->identity.node = sim_current->id;
    snprintf(creation->identity.name, sizeof creation->identity.name, "%s", sim_current->name);
    snprintf(creation->state_dir, sizeof creation->state_dir, "state-1");
    snprintf(path, sizeof path, "%s/state-1", sim_current->data_dir);
    datadir_remove(path);
    CHECK(state_create(path, 0, 0, error, error_size) == 0);
    if (creation->base_index && !first_index_begin_state(path, creation, error, error_size)) return false;
    snprintf(path, sizeof path, "%s/log", sim_current->data_dir);
    return raftlog_create(path, creation, error, error_size) == 0;
}

static bool create(const struct datadir_settings *settings, char *error, size_t error_size)
{
    struct raftlog_creation creation = {.identity.cluster = settings->joined};
    if (settings->members) creation.config = *settings->members;
    if (!settings->joined) {
        judge_creation_attempt(sim_current);
        struct raft_member self = {.node = sim_current->id, .membership = RAFT_VOTER};
        snprintf(self.name, sizeof self.name, "%s", settings->name);
        creation.identity.cluster = lineage_continue(settings->ancestor, random_number());
        creation.config = (struct raft_config){.members = {self}, .member_count = 1};
        creation.base_index = settings->first_index;
    }
    return store_create(&creation, error, error_size);
}

bool datadir_open(struct datadir *directory, const struct datadir_settings *settings, struct arena *arena,
                  struct datadir_contents *contents, char *error, size_t error_size)
{
    char path[PATH_SIZE];
    *contents = (struct datadir_contents){.fresh = directory->fresh};
    if (directory->fresh && !create(settings, error, error_size)) return false;
    datadir_inside(directory, "log", path);
    contents->log = raftlog_open(path, arena, &contents->found, error, error_size);
    if (!contents->log) return false;
    CHECK(contents->found.identity.node == sim_current->id);
    judge_creation_log(sim_current, contents->found.identity.cluster, contents->found.base_index);
    if (contents->found.cut_bytes) mark(MARK_TORN_TAIL_CUT);
    directory->cluster = contents->found.identity.cluster;
    memcpy(directory->state_dir, contents->found.state_dir, sizeof directory->state_dir);
    for (size_t i = 0; i < STATES_MAX; i++) { /* left over from a snapshot that was not taken */
        struct sim_image *image = &sim_current->images[i];
        datadir_inside(directory, directory->state_dir, path);
        if (image->used && strcmp(image->path, path) != 0) drop(image);
    }
    const struct sim_image *image = sim_current->state_damaged ? NULL : find(sim_current, path);
    uint64_t applied = image ? image->committed_mark.applied : 0, base = contents->found.base_index;
    if (!image || applied < base || applied > base + contents->found.entry_count ||
        (applied > base && contents->found.entries[applied - base - 1].term != image->committed_mark.term)) {
        raftlog_close(contents->log);
        contents->log = NULL;
        return FAILURE(error, error_size, "the state is damaged or does not match the log; " REMEDY);
    }
    contents->state = state_open(path, 0, 0, 0, error, error_size);
    if (applied < contents->found.hard.commit) mark(MARK_STATE_BEHIND_LOG);
    directory->fresh = false;
    return true;
}

void datadir_close(struct datadir *directory)
{
    free(directory);
}
