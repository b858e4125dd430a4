/* Returns space to the file system by replacing a mostly empty state file with a copy of its rows. */
#ifndef COORDD_NODE_DISK_COMPACTING_H
#define COORDD_NODE_DISK_COMPACTING_H

#include "storage/state/state_copy.h"

struct node;

struct compacting {
    struct state_copy *copy; /* NULL unless a compaction is in progress. */
    uint64_t next_check_ms;  /* When to check again whether a compaction is worthwhile. */
};

void compacting_turn(struct node *node);
/* Aborts the compaction. Returns true once its thread no longer reads the state. */
bool compacting_stop(struct node *node);
void compacting_close(struct node *node);

#endif
