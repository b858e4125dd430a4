/* What `restore` and `recover` report about the writes that the new cluster does not have. */
#ifndef COORDD_OFFLINE_LOSS_REPORT_H
#define COORDD_OFFLINE_LOSS_REPORT_H

#include "storage/state.h"

/* Prints to standard output. `last` is the index of the last entry taken over from the old cluster. */
void loss_report(struct state *state, uint64_t last);

#endif
