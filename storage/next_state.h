/* A new state beside the one in use, that is to take its place: one received from another node, that of a
 * new cluster, or a copy in a smaller file.
 *
 * One record in the log makes it the node's: a crash leaves the old state or the new one. Until then a start
 * removes it. */
#ifndef COORDD_STORAGE_NEXT_STATE_H
#define COORDD_STORAGE_NEXT_STATE_H

#include "storage/datadir_internal.h"

struct next_state {
    struct datadir *directory;
    char name[RAFTLOG_STATE_DIR_MAX + 1], path[PATH_SIZE];
    struct state *state; /* NULL: there is none, or it is the node's by now */
};

/* Makes an empty one, of that cluster. False with why in error. */
bool next_state_begin(struct next_state *next, struct datadir *directory, uint64_t cluster, char *error,
                      size_t error_size);
/* Commits the rows that were added. False if there is no space for more, on the disk or in the memory map. */
bool next_state_commit(struct next_state *next);
/* Whether enough rows were added for a commit. The map grows only at commits, so one transaction must stay
 * small compared with the map. */
bool next_state_commit_is_due(const struct next_state *next);
/* What was committed, and its name, are on the device when it returns. */
void next_state_sync(struct next_state *next);
/* The log begins anew with it, as `beginning` says but for the name of the state; the one in use is closed
 * and removed. Durable on return 0: contents->state is the new one then. -ENOSPC: nothing has changed. */
int next_state_switch(struct next_state *next, struct datadir_contents *contents,
                      struct raftlog_beginning beginning);
/* Removes what is there of it, unless it is the node's. */
void next_state_drop(struct next_state *next);

#endif
