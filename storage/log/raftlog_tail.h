/* A log alone cannot tell a lost flush mark (flush_mark.h) from one that was never written. These functions
 * let its owner record elsewhere that the mark exists, and check that at the next start. */
#ifndef COORDD_STORAGE_RAFTLOG_TAIL_H
#define COORDD_STORAGE_RAFTLOG_TAIL_H

#include "storage/log/raftlog.h"

/* Once this is true, no crash or power failure leaves the log without a valid mark. */
bool raftlog_has_durable_mark(const struct raftlog *log);
/* Returns true if `dir` has a log of `owner` whose mark is missing, empty or damaged. Call it before
 * raftlog_open, which writes a new mark. */
bool raftlog_lacks_mark(const char *dir, const struct raftlog_identity *owner);

#endif
