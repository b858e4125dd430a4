/* The marker is durable before any data moves, so no crash leaves a directory that could bootstrap a cluster. The file
 * `members` stays, so the node still knows its name and the addresses of the others. */
#include "coordd/offline/rejoin.h"

#include "base/failure.h"
#include "coordd/node/cluster/foreign_peers.h"
#include "coordd/node/cluster/former_members.h"
#include "coordd/node/cluster/small_file.h"
#include "coordd/process/clock.h"
#include "storage/disk.h"
#include "storage/log/raftlog_damage.h"
#include "storage/quarantine.h"

#include <errno.h>

static int64_t size_of(const struct datadir *directory, const char *name)
{
    char path[PATH_SIZE];
    datadir_inside(directory, name, path);
    return disk_size_at(path);
}

/* Any directory with an entry named `log` counts as used, but a mistyped path must not have its files moved. */
static bool is_of_a_node(const struct datadir *directory)
{
    char log[PATH_SIZE];
    struct segment_header header;
    datadir_inside(directory, "log", log);
    return raftlog_last_header(log, &header) || size_of(directory, "members") == SEGMENT_HEADER_SIZE ||
           size_of(directory, "damaged") >= 0 || size_of(directory, DATADIR_REJOIN) == 0;
}

/* Such a directory has the only copy of the data that the other members are about to receive. */
static bool is_unstarted_cluster(const struct datadir *directory)
{
    char path[PATH_SIZE], ignored[OFFLINE_ERROR];
    struct arena arena = {0};
    struct raftlog_found found = {0};
    datadir_inside(directory, "log", path);
    struct raftlog *log = raftlog_open(path, &arena, &found, ignored, sizeof ignored);
    if (log) raftlog_close(log);
    arena_free(&arena);
    return log && found.base_index && !found.entry_count && found.config.member_count == 1;
}

/* These files describe the old data, and would keep the node from joining or serving. */
static int move_markers(const struct datadir *directory)
{
    static const char *const names[] = {"damaged", "repairing", "differs", CLAIMED_FILE, FORMER_MEMBERS_FILE};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        char from[PATH_SIZE], to[PATH_SIZE];
        datadir_inside(directory, names[i], from);
        snprintf(to, sizeof to, "%s/" QUARANTINE "/%s", directory->path, names[i]);
        int error = disk_rename(from, to);
        if (error && error != -ENOENT) return error;
    }
    return disk_sync_directory(directory->path);
}

static bool is_written(const struct datadir *directory, int result, char error[OFFLINE_ERROR])
{
    return !result || FAILURE(error, OFFLINE_ERROR, "cannot write to %s: %s; check the disk, and try again",
                              directory->path, strerror(-result));
}

bool rejoin_prepare(struct datadir *directory, char error[OFFLINE_ERROR])
{
    bool has_data = !datadir_fresh(directory);
    if (has_data && !is_of_a_node(directory))
        return FAILURE(error, OFFLINE_ERROR,
                       "%s is not recognized as a coordd data directory; correct --data-dir, or first move "
                       "the directory away",
                       directory->path);
    if (has_data && is_unstarted_cluster(directory))
        return FAILURE(error, OFFLINE_ERROR,
                       "%s has just been recovered or restored, so the other members need its data; run "
                       "--rejoin on them instead. To abandon this data, first move the directory away",
                       directory->path);
    if (!is_written(directory, small_file_write(directory->path, DATADIR_REJOIN, SLICE(""), true), error) ||
        !quarantine_data(directory, random_number(), error, OFFLINE_ERROR) ||
        !is_written(directory, move_markers(directory), error))
        return false;
    if (has_data)
        printf("The previous data is in %s/" QUARANTINE ".\n", directory->path);
    else
        printf("%s had no data. If that is unexpected, check --data-dir.\n", directory->path);
    puts("Start this node with its usual settings. It will rejoin its cluster, and never start a new one.");
    return true;
}
