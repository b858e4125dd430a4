/* Reads a backup twice: first to verify all checksums, and then into a new state. */
#ifndef COORDD_OFFLINE_BACKUP_FILE_H
#define COORDD_OFFLINE_BACKUP_FILE_H

#include "coordd/offline/offline.h"
#include "storage/snapshot/backup.h"

struct backup_file {
    const char *path;
    char *error; /* OFFLINE_ERROR bytes for the cause of a failure */
    bool skips_validation;
    int fd;                         /* The caller sets it to -1, and closes it. */
    uint64_t size;                  /* of the file, and then of the backup in it */
    uint64_t cluster;               /* the ID of the cluster that took the backup */
    uint64_t last;                  /* index of the last log entry in the backup */
    struct snapshot_intake *intake; /* The caller ends it, even after a failure. */
};

bool backup_file_open(struct backup_file *file, const char *command);
bool backup_file_check(struct backup_file *file);
/* Returns the validated state, in a directory that is open, or NULL. */
struct next_state *backup_file_load(struct backup_file *file, struct datadir *directory);

#endif
