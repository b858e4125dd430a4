/* The write transactions of a commit, and how it finds the space for them on a full disk.
 *
 * These functions may run on the background thread. They return 0 or -ENOSPC, and after -ENOSPC the stored rows
 * and the staged changes are as before. */
#ifndef COORDD_STORAGE_STATE_WRITE_H
#define COORDD_STORAGE_STATE_WRITE_H

#include "storage/pacing.h"

struct state;

/* Writes the frozen rows with their mark. If an earlier attempt has failed and the rows still do not fit, it
 * stages them instead (staged.h). */
int state_write_frozen(struct state *state, enum pacing pacing);
/* Applies the next piece of the staged changes. */
int state_write_piece(struct state *state, enum pacing pacing);

#endif
