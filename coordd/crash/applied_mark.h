/* The applied mark tells how far any process of a member has ever applied the log. The state store cannot tell that,
 * because a node responds before it commits its state. README.md explains when the mark's file exists. */
#ifndef COORDD_CRASH_APPLIED_MARK_H
#define COORDD_CRASH_APPLIED_MARK_H

#include <stdint.h>

struct applied_mark {
    uint64_t node;
    uint64_t applied;          /* Some process has completed this entry. */
    uint64_t possibly_applied; /* No process has completed a later entry. */
    uint64_t crashed_at;       /* The entry after `applied` if a process failed to complete it, or 0. */
};

/* Returns the mark of a locked directory, given the index of its state and the last index of its log. */
struct applied_mark applied_mark_read(const char *data_dir, uint64_t node, uint64_t state, uint64_t last);
/* Starts to track the mark. Call it before the node thread starts. */
void applied_mark_open(const char *data_dir, struct applied_mark mark);
/* The node thread calls this after each entry, before a client can see its result. */
void applied_mark_advance(uint64_t node, uint64_t index);
/* Stores the mark while the node thread is in the slow or large entry `index`. Only that thread may call this. */
void applied_mark_checkpoint(uint64_t index);
/* Stores the final mark, after which applied_mark_advance never returns. `index` is the entry that has failed,
 * or 0. A signal handler of any thread may call this. */
void applied_mark_close(uint64_t index);

#endif
