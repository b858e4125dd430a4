/* See quarantine.h. */
#include "storage/quarantine.h"

#include "base/failure.h"
#include "storage/datadir_internal.h"
#include "storage/disk.h"

#include <ftw.h>
#include <sys/stat.h>

enum { RESERVE_BYTES = 4 * RAFTLOG_SEGMENT_BYTES, OPEN_DIRECTORIES = 4 };

static _Thread_local int64_t counted_bytes; /* nftw passes no context. */

static int count_entry(const char *path, const struct stat *facts, int kind, struct FTW *position)
{
    (void)path, (void)position;
    if (kind == FTW_F) counted_bytes += facts->st_size;
    return 0;
}

static int remove_entry(const char *path, const struct stat *facts, int kind, struct FTW *position)
{
    (void)facts, (void)kind, (void)position;
    return disk_remove(path);
}

static bool remove_tree(const char *path)
{
    return nftw(path, remove_entry, OPEN_DIRECTORIES, FTW_DEPTH | FTW_PHYS) == 0;
}

bool quarantine_release_space(const struct datadir *directory)
{
    char path[PATH_SIZE];
    datadir_inside(directory, QUARANTINE, path);
    counted_bytes = 0;
    if (nftw(path, count_entry, OPEN_DIRECTORIES, FTW_PHYS)) return false;
    int64_t free_bytes = disk_free_bytes(path);
    return free_bytes >= 0 && free_bytes < counted_bytes + RESERVE_BYTES && remove_tree(path);
}

struct move {
    const struct datadir *directory;
    int error;
};

static void move_entry(void *context, const char *name)
{
    struct move *move = context;
    struct slice text = slice_text(name);
    char from[PATH_SIZE], to[PATH_SIZE];
    if (!slice_is(text, "log") && !slice_is(text, "runs") && !slice_starts_with(text, SLICE("state-")) &&
        !slice_starts_with(text, SLICE("oversized-")))
        return;
    datadir_inside(move->directory, name, from);
    snprintf(to, sizeof to, "%s/" QUARANTINE "/%s", move->directory->path, name);
    if (move->error) return;
    remove_tree(to);
    move->error = disk_rename(from, to);
}

bool quarantine_data(struct datadir *directory, uint64_t node, char *error, size_t error_size)
{
    char path[PATH_SIZE];
    struct move move = {.directory = directory};
    datadir_inside(directory, "ballast", path);
    disk_remove(path);
    datadir_inside(directory, "log", path);
    bool has_log = !datadir_fresh(directory) && disk_size_at(path) >= 0;
    datadir_inside(directory, QUARANTINE, path);
    if (has_log) remove_tree(path);
    int failed = disk_make_directory(path);
    if (!failed && has_log) move_entry(&move, "log"); /* From here on, a repeated call deletes nothing. */
    if (!failed && !datadir_fresh(directory)) failed = disk_list(directory->path, move_entry, &move);
    if (!failed) failed = move.error ? move.error : disk_sync_directory(path);
    if (failed)
        return FAILURE(error, error_size, "cannot move the data to %s: %s; check the disk", path,
                       strerror(-failed));
    directory->node = node;
    return datadir_discard(directory, error, error_size);
}
