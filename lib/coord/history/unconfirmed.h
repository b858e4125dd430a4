/* The revisions of the log entries that a recovery kept, although the survivor did not know whether they were
 * committed. The old cluster may have given such a revision to a different write. */
#ifndef COORDD_COORD_HISTORY_UNCONFIRMED_H
#define COORDD_COORD_HISTORY_UNCONFIRMED_H

#include "coord/store/rows.h"

/* Records the revisions after `committed` up to `last`, which may be none. */
void unconfirmed_add(struct rows *rows, uint64_t committed, uint64_t last);
bool unconfirmed_contains(struct rows *rows, uint64_t revision);

#endif
