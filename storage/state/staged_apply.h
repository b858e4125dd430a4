/* Applies staged changes (staged.h) to the stored rows in pieces, each of which is one transaction. All deletes
 * come first, because the puts may need the pages that they free. */
#ifndef COORDD_STORAGE_STAGED_APPLY_H
#define COORDD_STORAGE_STAGED_APPLY_H

#include "storage/state/staged.h"

/* Zero-initialized, it is the beginning. */
struct staged_progress {
    enum { STAGED_DELETES, STAGED_PUTS, STAGED_DONE } phase;
    struct staged_position position;
};

/* Applies changes in the open write transaction until they have rewritten about `pages` pages, and advances
 * `progress`. A piece has either deletes or puts. The last one removes the staged changes. */
void staged_apply(struct stored *stored, struct staged_progress *progress, size_t pages);

/* Replaces the frozen rows with the staged changes that have not been applied yet. Returns the space of the
 * stream, and stores an estimate of the pages that those changes will rewrite in *pages. */
uint64_t staged_load(struct stored *stored, struct rows *rows, size_t *pages);

#endif
