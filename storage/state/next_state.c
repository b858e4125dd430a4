#include "storage/state/next_state.h"

#include "base/check.h"
#include "storage/disk.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* Removes the new state, including the temporary directory that remains if state_create failed. */
static void remove_new(const struct next_state *next)
{
    char temporary[PATH_SIZE];
    snprintf(temporary, sizeof temporary, "%.*s.new", PATH_SIZE - 8, next->path);
    datadir_remove(temporary);
    datadir_remove(next->path);
}

bool next_state_begin(struct next_state *next, struct datadir *directory, uint64_t cluster, char *error,
                      size_t error_size)
{
    unsigned long long number = strtoull(directory->state_dir + strlen("state-"), NULL, 10);
    *next = (struct next_state){.directory = directory};
    snprintf(next->name, sizeof next->name, "state-%llu", number + 1);
    datadir_inside(directory, next->name, next->path);
    remove_new(next);
    if (!state_create(next->path, cluster, directory->node, error, error_size))
        next->state = state_open(next->path, cluster, directory->node, 0, error, error_size);
    if (!next->state) remove_new(next);
    return next->state;
}

bool next_state_commit(struct next_state *next)
{
    return state_commit(next->state) == 0 && !state_space(next->state).map_exhausted;
}

bool next_state_commit_is_due(const struct next_state *next)
{
    enum { PAGES = 8192 };
    uint64_t changes = state_dirty(next->state), pages = state_pages(next->state);
    if (pages < changes) pages = changes;
    return pages >= PAGES || pages * STATE_PAGE_BYTES >= state_space(next->state).map_bytes / 32;
}

bool next_state_await(struct next_state *next)
{
    uint64_t took_us;
    return !state_committing(next->state) ||
           (state_commit_end(next->state, &took_us) == 0 && !state_space(next->state).map_exhausted);
}

bool next_state_write_behind(struct next_state *next)
{
    enum { PAGES = 2048 };
    uint64_t pages = state_pages(next->state);
    if (pages < PAGES && pages * STATE_PAGE_BYTES < state_space(next->state).map_bytes / 32) return true;
    if (!next_state_await(next)) return false;
    state_commit_begin(next->state, NULL, NULL);
    return true;
}

void next_state_sync(struct next_state *next)
{
    state_sync(next->state);
    int error = disk_sync_directory(next->directory->path);
    if (error)
        fatal("%s cannot be flushed: %s; recent writes may not be durable, so check the disk before you "
              "start the node again",
              next->directory->path, strerror(-error));
}

int next_state_switch(struct next_state *next, struct datadir_contents *contents,
                      struct raftlog_beginning beginning)
{
    struct datadir *directory = next->directory;
    char old[PATH_SIZE];
    memcpy(beginning.state_dir, next->name, sizeof beginning.state_dir);
    datadir_inside(directory, directory->state_dir, old);
    if (raftlog_begin_anew(contents->log, &beginning) == -ENOSPC) return -ENOSPC;
    state_close(contents->state);
    datadir_remove(old);
    memcpy(directory->state_dir, next->name, sizeof directory->state_dir);
    memcpy(contents->found.state_dir, next->name, sizeof contents->found.state_dir);
    contents->state = next->state;
    next->state = NULL;
    return 0;
}

void next_state_drop(struct next_state *next)
{
    if (!next->state) return;
    state_close(next->state);
    remove_new(next);
    next->state = NULL;
}
