/* Keeps the files of the last repair in a subdirectory of the data directory. These functions can
 * delete data, so they may be called only while the other members form a quorum, or at an operator's request. */
#ifndef COORDD_STORAGE_QUARANTINE_H
#define COORDD_STORAGE_QUARANTINE_H

#include "storage/datadir.h"

#define QUARANTINE "quarantine"

/* Replaces the quarantine with the log and the state, which must be closed. The directory is fresh afterwards
 * and has the ID `node`. After a crash, the call must be repeated. Without a log to
 * set aside, it keeps what the quarantine already has. */
bool quarantine_data(struct datadir *directory, uint64_t node, char *error, size_t error_size);
/* Deletes the quarantine if the free space could not hold the same data again. Returns true if it did. */
bool quarantine_release_space(const struct datadir *directory);

#endif
