/* Decides which operations the node suspends (coordd/node/request/writes/suspension.h). Only the main thread uses it. */
#ifndef COORDD_PROCESS_SUSPENDING_H
#define COORDD_PROCESS_SUSPENDING_H

#include "coordd/config/config.h"

struct node;

/* Applies --suspend and the crash records of the data directory. Call this before the node's first turn. */
void suspending_begin(struct node *node, const struct config *config);
/* Applies the current value of --suspend. */
void suspending_configure(struct node *node, const struct config *config);
/* Ends the suspensions that crashes have caused. */
void suspending_resume_reads(struct node *node, const char *data_dir);
/* Resumes the reads whose hour has passed. Call this about once a second. */
void suspending_tick(struct node *node);

#endif
