/* Saves the log entries that `coordd recover --before` discards, as one JSON object per line. */
#ifndef COORDD_OFFLINE_DISCARDED_H
#define COORDD_OFFLINE_DISCARDED_H

#include "coordd/offline/offline.h"

/* Writes the entries from `first` on to a file in the data directory. The file is durable on success. */
bool discarded_save(const char *data_dir, const char *path, struct raftlog *log, uint64_t first,
                    char error[OFFLINE_ERROR]);

#endif
