/* The sender: rows of a read transaction into a file, as backup.h describes it. */
#include "storage/snapshot/backup.h"

#include "base/check.h"
#include "base/memory.h"
#include "coord/level.h"
#include "storage/datadir_internal.h"
#include "storage/disk.h"
#include "storage/pacing.h"
#include "storage/snapshot/snapshot_chunk.h"
#include "storage/state/state_view.h"
#include "storage/worker.h"

#include <errno.h>
#include <inttypes.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>

enum {
    CHUNK_BYTES = SNAPSHOT_CHUNK_MAX - 4096,
    SIZE_BYTES = 4,
    STEP_BYTES = 256 * 1024 /* of the thread, between two looks at whether it is to stop */
};

struct snapshot {
    struct snapshot_place place;
    char path[PATH_SIZE];
    int file; /* descriptor; negative: none */
    /* NULL once all is copied. Atomic: compilers read it where is_being_written may not need it. */
    struct state_view *_Atomic view;
    uint64_t size;             /* of the file */
    uint64_t *ends;            /* of each chunk in it */
    pthread_mutex_t ends_lock; /* The worker moves `ends` while the node reads chunks. */
    _Atomic uint64_t count;
    uint64_t capacity, rows;
    struct buffer chunk;   /* the one being filled */
    int error;             /* a negative errno once the snapshot has failed */
    struct worker *worker; /* writes; NULL: the caller does */
    atomic_bool stopped;
};

static void write_on(struct snapshot *snapshot, struct slice bytes)
{
    if (snapshot->error) return;
    snapshot->error = disk_write(snapshot->file, snapshot->size, bytes);
    if (!snapshot->error) snapshot->size += bytes.size;
}

static void write_head(struct snapshot *snapshot, const struct datadir *directory, struct state *state)
{
    struct backup_head head = {.cluster = directory->cluster, .level = level_of(state_rows(state))};
    struct buffer bytes = {0};
    snprintf(head.version, sizeof head.version, "%s", COORDD_VERSION);
    backup_head_encode(&head, &bytes);
    write_on(snapshot, buffer_slice(&bytes));
    buffer_free(&bytes);
}

static void write_chunk(struct snapshot *snapshot)
{
    struct buffer size = {0};
    chunk_seal(&snapshot->chunk, snapshot->count);
    buffer_add_u32le(&size, (uint32_t)snapshot->chunk.size);
    write_on(snapshot, buffer_slice(&size));
    write_on(snapshot, buffer_slice(&snapshot->chunk));
    buffer_free(&size);
    if (snapshot->error) return;
    if (snapshot->count == snapshot->capacity) {
        snapshot->capacity = snapshot->capacity ? snapshot->capacity * 2 : 16;
        pthread_mutex_lock(&snapshot->ends_lock);
        snapshot->ends = memory_resize(snapshot->ends, snapshot->capacity * sizeof *snapshot->ends);
        pthread_mutex_unlock(&snapshot->ends_lock);
    }
    snapshot->ends[snapshot->count] = snapshot->size;
    snapshot->count++;
}

struct snapshot *snapshot_begin(struct datadir *directory, struct state *state,
                                const struct snapshot_place *place, char *error, size_t error_size)
{
    struct snapshot *snapshot = memory_new(sizeof *snapshot);
    char name[64], folder[PATH_SIZE];
    CHECK(state_committed(state).applied == place->index);
    snapshot->place = *place;
    snapshot->ends_lock = (pthread_mutex_t)PTHREAD_MUTEX_INITIALIZER;
    datadir_inside(directory, "snap", folder);
    snprintf(name, sizeof name, "snap/%020" PRIu64 "-%" PRIu64 ".snap", place->index, place->term);
    datadir_inside(directory, name, snapshot->path);
    int failed = disk_make_directory(folder);
    if (!failed) failed = disk_remove(snapshot->path);
    snapshot->file = failed && failed != -ENOENT ? failed : disk_open(snapshot->path, true);
    if (snapshot->file < 0) {
        snprintf(error, error_size, "%s cannot be created: %s", snapshot->path, strerror(-snapshot->file));
        free(snapshot);
        return NULL;
    }
    write_head(snapshot, directory, state);
    chunk_begin(&snapshot->chunk, CHUNK_HEAD);
    chunk_add_head(&snapshot->chunk, place);
    write_chunk(snapshot);
    if (snapshot->error) {
        snprintf(error, error_size, "%s cannot be written: %s", snapshot->path, snapshot_error(snapshot));
        snapshot_end(snapshot);
        return NULL;
    }
    chunk_begin(&snapshot->chunk, CHUNK_ROWS);
    snapshot->view = state_view_open(state);
    return snapshot;
}

static void close_view(struct snapshot *snapshot)
{
    if (snapshot->view) state_view_close(snapshot->view);
    snapshot->view = NULL;
}

static void write_end(struct snapshot *snapshot)
{
    write_chunk(snapshot);
    chunk_begin(&snapshot->chunk, CHUNK_END);
    chunk_add_end(&snapshot->chunk, snapshot->rows, snapshot->place.digest);
    if (!snapshot->error) write_chunk(snapshot);
    close_view(snapshot);
    buffer_free(&snapshot->chunk);
}

/* Writes about STEP_BYTES. Returns false when the snapshot is complete or has failed. */
static bool write_step(struct snapshot *snapshot)
{
    struct slice key, value;
    size_t done = 0;
    while (snapshot->view && !snapshot->error && done < STEP_BYTES) {
        if (!state_view_next(snapshot->view, &key, &value)) {
            write_end(snapshot);
            break;
        }
        if (snapshot->chunk.size + key.size + value.size > CHUNK_BYTES) {
            write_chunk(snapshot);
            chunk_begin(&snapshot->chunk, CHUNK_ROWS);
        }
        chunk_add_row(&snapshot->chunk, key, value);
        snapshot->rows++;
        done += key.size + value.size;
    }
    if (snapshot->error) close_view(snapshot);
    return snapshot->view != NULL;
}

/* --- the thread --- */

/* The file need not be durable. But without flushes, the kernel would write all of it back in one burst,
 * and a flush of the log would wait behind it without any sign of progress. */
static void write_all(void *context)
{
    struct snapshot *snapshot = context;
    uint64_t flushed = 0;
    while (!atomic_load(&snapshot->stopped) && write_step(snapshot)) {
        if (snapshot->size - flushed >= PACING_STEP_BYTES) {
            snapshot->error = disk_sync(snapshot->file);
            if (snapshot->error) break;
            flushed = snapshot->size;
        }
        worker_throttle(&snapshot->stopped);
    }
    if (snapshot->view && !snapshot->error) snapshot->error = -ECANCELED;
    close_view(snapshot);
}

/* --- */

bool snapshot_write(struct snapshot *snapshot)
{
    snapshot->worker = worker_begin(write_all, snapshot);
    return snapshot->worker != NULL;
}

void snapshot_stop(struct snapshot *snapshot)
{
    atomic_store(&snapshot->stopped, true);
}

/* What the thread has done is not to be looked at before it is done. */
static bool is_being_written(const struct snapshot *snapshot)
{
    return snapshot->worker ? !worker_done(snapshot->worker) : snapshot->view != NULL;
}

bool snapshot_complete(const struct snapshot *snapshot)
{
    return !is_being_written(snapshot) && !snapshot->error;
}

bool snapshot_failed(const struct snapshot *snapshot)
{
    return !is_being_written(snapshot) && snapshot->error;
}

const char *snapshot_error(const struct snapshot *snapshot)
{
    return snapshot->error == -ENOSPC ? "the disk is full" : strerror(-snapshot->error);
}

const struct snapshot_place *snapshot_place(const struct snapshot *snapshot)
{
    return &snapshot->place;
}

uint64_t snapshot_chunks(const struct snapshot *snapshot)
{
    return snapshot->count;
}

bool snapshot_chunk(struct snapshot *snapshot, uint64_t number, struct arena *arena, struct slice *chunk)
{
    CHECK(number < snapshot->count);
    pthread_mutex_lock(&snapshot->ends_lock);
    uint64_t at = (number ? snapshot->ends[number - 1] : BACKUP_HEAD_SIZE) + SIZE_BYTES;
    size_t size = (size_t)(snapshot->ends[number] - at);
    pthread_mutex_unlock(&snapshot->ends_lock);
    uint8_t *bytes = arena_alloc(arena, size);
    *chunk = slice_of(bytes, size);
    struct slice rest = *chunk;
    return disk_read(snapshot->file, at, bytes, size) == 0 && chunk_open(&rest, number) != 0;
}

static void free_snapshot(struct snapshot *snapshot)
{
    snapshot_stop(snapshot);
    if (snapshot->worker) worker_end(snapshot->worker);
    close_view(snapshot);
    disk_remove(snapshot->path);
    buffer_free(&snapshot->chunk);
    free(snapshot->ends);
    free(snapshot);
}

void snapshot_end(struct snapshot *snapshot)
{
    int file = snapshot->file;
    free_snapshot(snapshot);
    disk_drop(file);
}

int snapshot_give(struct snapshot *snapshot, uint64_t *size)
{
    CHECK(snapshot_complete(snapshot));
    int file = snapshot->file;
    *size = snapshot->size;
    free_snapshot(snapshot);
    return file;
}
