/* The state in LMDB: the environment and the mark. The commits are in state_commit.c.
 *
 * Data base "rows":  see row_cursor.h, also for "nodes". "pieces": see packed.h.
 * Data base "about": "mark" -> format, cluster, node, applied, term, time_ms, digest (8 bytes each,
 * little-endian), CRC-32C of those. The format is 1 at the lowest level (coord/level.h) and 2 above it: so
 * the first released version, which knows no levels, does not open what it would misread. For the same
 * reason, the format is 3 while "about" also holds staged changes (staged.h). Formats 4 and 5 replace 2 and 3
 * once "nodes" and "pieces" exist. "about" then has "extension" -> the bytes that compression saves.
 *
 * Invariants
 * 1. The mark in "about" describes the rows of the same transaction, with its staged changes on top.
 * 2. digest is the sum of row_hash over all rows.
 * 3. synced <= committed <= mark. With MDB_NOMETASYNC the flush of a commit covers its pages and the meta
 * page of the commit before; its own meta page goes with the next flush. So what a commit makes certain is
 * the commit before it. */
#include "storage/state/state_internal.h"

#include "base/buffer.h"
#include "base/check.h"
#include "base/crc32c.h"
#include "base/damage.h"
#include "base/memory.h"
#include "base/short_keys.h"
#include "coord/level.h"
#include "storage/state/ballast.h"
#include "storage/disk.h"
#include "storage/flusher.h"
#include "storage/pages/lmdb_version.h"
#include "storage/state/state_map.h"
#include "storage/state/state_verify.h"
#include "storage/remedy.h"
#include "storage/scrub_file.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/stat.h>

enum {
    FORMAT_OF_LEVEL_1 = 1,
    FORMAT = 2,
    FORMAT_STAGED = 3,
    FORMAT_EXTENDED = 4,
    FORMAT_EXTENDED_STAGED = 5,
    MARK_NUMBERS = 7,
    MARK_SIZE = MARK_NUMBERS * 8 + 4,
    PATH_SIZE = 1024,
    READERS_MAX = 512,
};

void state_fail(int error, const char *what)
{
    page_file_diagnose();
    if (error == MDB_MAP_FULL)
        fatal("the state has outgrown its memory map (%s: %s); no data is lost: raise or remove the limit on "
              "address space (ulimit -v) if there is one, and start the node again",
              what, mdb_strerror(error));
    fatal("the state cannot be used (%s: %s); check the disk and start the node again; if the error "
          "returns, " REMEDY,
          what, mdb_strerror(error));
}

static void assertion(MDB_env *env, const char *text)
{
    const char *dir = "";
    mdb_env_get_path(env, &dir);
    damage_found("%s/data.mdb is damaged: LMDB reports %s", dir, text);
}

__attribute__((format(printf, 3, 4))) static bool refuse(char *error, size_t size, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(error, size, format, arguments);
    va_end(arguments);
    return false;
}

/* Ends the write transaction that opens or creates the tables. */
static int finish(struct stored *stored, bool commit)
{
    MDB_txn *txn = stored->writer.txn;
    stored->writer.txn = NULL;
    if (txn && commit) return mdb_txn_commit(txn);
    if (txn) mdb_txn_abort(txn);
    return 0;
}

/* The mark */

static MDB_val mark_key(void)
{
    return state_val(SLICE("mark"));
}

int state_put_mark(struct state *state, bool staged)
{
    struct state_mark mark = state->frozen.mark;
    uint64_t format = staged                                     ? FORMAT_STAGED
                      : state->frozen.level < STATE_FORMAT_LEVEL ? FORMAT_OF_LEVEL_1
                                                                 : FORMAT;
    state->stored.scrub.written.expected = mark.digest;
    state->stored.scrub.written.is_staged = staged;
    if (state->stored.writer.is_extended) format = staged ? FORMAT_EXTENDED_STAGED : FORMAT_EXTENDED;
    const uint64_t numbers[MARK_NUMBERS] = {format,    state->cluster, state->node, mark.applied,
                                            mark.term, mark.time_ms,   mark.digest};
    struct buffer bytes = {0};
    for (size_t i = 0; i < MARK_NUMBERS; i++) buffer_add_u64le(&bytes, numbers[i]);
    buffer_add_u32le(&bytes, crc32c(0, bytes.data, bytes.size));
    MDB_val k = mark_key(), v = state_val(buffer_slice(&bytes));
    int error = mdb_put(state->stored.writer.txn, state->stored.about, &k, &v, 0);
    buffer_free(&bytes);
    return error;
}

void state_rewrite_mark(struct stored *stored)
{
    uint8_t bytes[MARK_SIZE];
    MDB_val k = mark_key(), v;
    state_must(mdb_get(stored->writer.txn, stored->about, &k, &v), "mark");
    CHECK(v.mv_size == sizeof bytes);
    v.mv_data = memcpy(bytes, v.mv_data, sizeof bytes);
    state_must(mdb_put(stored->writer.txn, stored->about, &k, &v, 0), "mark");
}

static bool decode_mark(struct slice bytes, uint64_t numbers[MARK_NUMBERS])
{
    uint32_t crc, right = bytes.size == MARK_SIZE ? crc32c(0, bytes.data, MARK_SIZE - 4) : 0;
    for (size_t i = 0; i < MARK_NUMBERS; i++)
        if (!take_u64le(&bytes, &numbers[i])) return false;
    return take_u32le(&bytes, &crc) && bytes.size == 0 && crc == right;
}

static bool read_mark(struct state *state, char *error, size_t size)
{
    uint64_t numbers[MARK_NUMBERS];
    MDB_val k = mark_key(), v;
    int failed = mdb_get(state->stored.writer.txn, state->stored.about, &k, &v);
    if (failed || !decode_mark(slice_of(v.mv_data, v.mv_size), numbers))
        return refuse(error, size,
                      "%s/data.mdb is damaged (no valid applied index); check the disk, then " REMEDY,
                      state->dir);
    if (numbers[0] < FORMAT_OF_LEVEL_1 || numbers[0] > FORMAT_EXTENDED_STAGED)
        return refuse(
            error, size,
            "%s has format %llu, but this coordd reads formats up to %d; run the version that wrote it",
            state->dir, (unsigned long long)numbers[0], FORMAT_EXTENDED_STAGED);
    if (numbers[1] != state->cluster || numbers[2] != state->node)
        return refuse(error, size, "%s belongs to another node than the log in this data directory; " REMEDY,
                      state->dir);
    if (numbers[0] >= FORMAT_EXTENDED && stored_open_extension(&state->stored, 0))
        return refuse(error, size,
                      "%s/data.mdb is damaged (a table is missing); check the disk, then " REMEDY,
                      state->dir);
    state->mark = (struct state_mark){numbers[3], numbers[4], numbers[5], numbers[6]};
    state->committed = state->synced = state->mark;
    state->rows = rows_new(&state->stored, state->mark.digest, SIZE_MAX);
    state->is_staged = numbers[0] == FORMAT_STAGED || numbers[0] == FORMAT_EXTENDED_STAGED;
    return true;
}

/* Opening */

/* LMDB maps this file and writes to it there: with the disk full, that would end the process by a signal. As
 * large as this it is only when it was made here. */
static int provide_lock_file(const char *dir)
{
    enum { BYTES = 64 * 1024 }; /* of the 64 for each reader, and a head, there is more than enough */
    char path[PATH_SIZE];
    snprintf(path, sizeof path, "%s/lock.mdb", dir);
    if (disk_size_at(path) >= BYTES) return 0;
    int file = disk_open(path, false);
    if (file == -ENOENT) file = disk_open(path, true);
    int error = file < 0 ? file : disk_allocate(file, BYTES);
    if (file >= 0) disk_close(file);
    return -error;
}

static int open_environment(const char *dir, size_t map_bytes, unsigned flags, MDB_env **env)
{
    int error = provide_lock_file(dir);
    if (!error) error = mdb_env_create(env);
    if (!error) error = mdb_env_set_mapsize(*env, map_bytes);
    if (!error) error = mdb_env_set_maxdbs(*env, 4);
    if (!error) error = mdb_env_set_maxreaders(*env, READERS_MAX);
    if (!error) error = mdb_env_set_assert(*env, assertion);
    if (!error) error = mdb_env_open(*env, dir, MDB_NOTLS | MDB_NORDAHEAD | flags, 0600);
    return error;
}

/* This is LMDB's own order, so the file does not depend on it. */
static int compare_keys(const MDB_val *a, const MDB_val *b)
{
    return short_key_compare(slice_of(a->mv_data, a->mv_size), slice_of(b->mv_data, b->mv_size));
}

static int open_tables(struct stored *stored, unsigned flags)
{
    int error = mdb_txn_begin(stored->env, NULL, 0, &stored->writer.txn);
    if (!error) error = mdb_dbi_open(stored->writer.txn, "rows", flags, &stored->dbi);
    if (!error) error = mdb_set_compare(stored->writer.txn, stored->dbi, compare_keys);
    if (!error) error = mdb_dbi_open(stored->writer.txn, "about", flags, &stored->about);
    return error;
}

static uint64_t file_size(const struct state *state)
{
    char path[PATH_SIZE];
    snprintf(path, sizeof path, "%s/data.mdb", state->dir);
    int64_t size = disk_size_at(path);
    return size < 0 ? 0 : (uint64_t)size;
}

void state_measure(struct state *state)
{
    struct page_reader *reader = stored_reading(&state->stored);
    uint64_t pages = META_PAGES;
    for (const struct tree *tree = reader->tables; tree < reader->tables + TABLES; tree++)
        pages += tree->branches + tree->leaves + tree->overflows;
    uint64_t used_bytes = pages * reader->file->page_size, file_bytes = file_size(state);
    if (file_bytes < used_bytes) file_bytes = used_bytes;
    state->space = (struct state_space){.file_bytes = file_bytes, .free_bytes = file_bytes - used_bytes};
    state->space.missed_writes = reader->file->missed_writes;
    stored_is_extended(reader, &state->space.saved_bytes);
    state_map_fit(&state->stored, &state->space);
}

static bool open_checked(struct state *state, size_t map_bytes, char *error, size_t error_size)
{
    if (!state_verify_pages(state, error, error_size)) return false;
    if (!lmdb_page_size_check(state->stored.file->path, state->stored.file->page_size, error, error_size))
        return false;
    if (provide_lock_file(state->dir) == ENOSPC) ballast_drop(state->dir);
    int failed = open_environment(state->dir, state_map_initial(map_bytes, file_size(state)), MDB_NOMETASYNC,
                                  &state->stored.env);
    if (failed == ENOSPC)
        return refuse(error, error_size, "cannot open %s because the disk is full; free some space",
                      state->dir);
    if (failed == ENOMEM) return refuse(error, error_size, STATE_MAP_TOO_LARGE, state->dir);
    if (failed > 0 && !scrub_file_damage(-failed))
        return refuse(error, error_size,
                      "%s cannot be opened: %s; check the permissions of its files and the process's limits",
                      state->dir, strerror(failed));
    if (!failed) failed = open_tables(&state->stored, 0);
    if (failed)
        return refuse(error, error_size, "%s/data.mdb cannot be opened: %s; check the disk, then " REMEDY,
                      state->dir, mdb_strerror(failed));
    int dead;
    bool good = mdb_reader_check(state->stored.env, &dead) == 0 && read_mark(state, error, error_size) &&
                finish(&state->stored, true) == 0;
    if (!good || !state_verify_rows(state, error, error_size)) return false;
    /* The size of the last transaction is unknown. */
    state->writing.unreusable_pages = stored_page_weight(&state->stored);
    if (state->is_staged) {
        state_load_staged(state);
        state->frozen.mark = state->mark;
        state->frozen.level = level_of(state->rows);
    }
    state_measure(state);
    return true;
}

struct state *state_open(const char *dir, uint64_t cluster, uint64_t node, size_t map_bytes, char *error,
                         size_t error_size)
{
    struct state *state = memory_new(sizeof *state);
    state->cluster = cluster;
    state->node = node;
    state->flusher = flusher_new();
    state->stored.file = page_file_new(dir);
    pthread_mutex_init(&state->stored.changing, NULL);
    snprintf(state->dir, sizeof state->dir, "%s", dir);
    if (open_checked(state, map_bytes, error, error_size)) return state;
    state_close(state);
    return NULL;
}

void state_close(struct state *state)
{
    uint64_t took_us;
    if (state->commit == COMMIT_IN_BACKGROUND) flusher_end(state->flusher, &took_us);
    flusher_free(state->flusher);
    state_scrub_end(state);
    stored_end_reading(&state->stored);
    finish(&state->stored, false);
    if (state->stored.env) mdb_env_close(state->stored.env);
    page_reader_free(&state->stored.reader.committed);
    page_file_free(state->stored.file);
    pthread_mutex_destroy(&state->stored.changing);
    if (state->rows) rows_free(state->rows);
    free(state);
}

static int fill_new(struct state *state, const char *making)
{
    enum { NEW_MAP_BYTES = 1024 * 1024 };
    int error = mkdir(making, 0700) ? errno : open_environment(making, NEW_MAP_BYTES, 0, &state->stored.env);
    if (!error) error = open_tables(&state->stored, MDB_CREATE);
    if (!error) error = state_put_mark(state, false);
    int ended = finish(&state->stored, error == 0);
    if (!error) error = ended;
    if (!error) error = mdb_env_sync(state->stored.env, 1);
    if (state->stored.env) mdb_env_close(state->stored.env);
    return error;
}

int state_create(const char *dir, uint64_t cluster, uint64_t node, char *error, size_t error_size)
{
    char making[PATH_SIZE];
    struct state *state = memory_new(sizeof *state);
    state->cluster = cluster;
    state->node = node;
    state->frozen.level = LEVEL_OLDEST;
    snprintf(making, sizeof making, "%s.new", dir);
    int failed = fill_new(state, making);
    free(state);
    if (!failed) failed = -disk_sync_directory(making);
    if (!failed) failed = -disk_rename(making, dir);
    if (!failed) return 0;
    snprintf(error, error_size, "cannot create the state in %s: %s; %s, or use another --data-dir", dir,
             mdb_strerror(failed),
             failed == ENOSPC || failed == EDQUOT ? "free some space" : "check the disk");
    return failed > 0 ? -failed : -EIO;
}

/* Marks */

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
    return state->committed;
}

struct state_mark state_synced(const struct state *state)
{
    return state->synced;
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

struct state_space state_space(const struct state *state)
{
    return state->space;
}
