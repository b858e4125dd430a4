/* Internals of the data directory, shared by the storage modules that create files in it. */
#ifndef COORDD_STORAGE_DATADIR_INTERNAL_H
#define COORDD_STORAGE_DATADIR_INTERNAL_H

#include "storage/datadir.h"
#include "storage/file_system.h"

enum { PATH_SIZE = 1024, DIRECTORY_MAX = DATADIR_PATH_MAX + 1 };

struct datadir {
    char path[DIRECTORY_MAX];
    int lock; /* descriptor of LOCK; negative if it is not open */
    bool fresh, first_start;
    bool restores;                             /* a backup is being restored into the directory */
    uint64_t cluster, node;                    /* 0 until they are known */
    char state_dir[RAFTLOG_STATE_DIR_MAX + 1]; /* name of the state directory in use */
    char passed_on_by[FILE_SYSTEM_NAME_SIZE];  /* empty unless the kind is FILE_SYSTEM_PASS_THROUGH */
    char *error;
    size_t error_size;
};

void datadir_inside(const struct datadir *directory, const char *name, char path[PATH_SIZE]);
/* Removes a directory that contains only regular files. A missing directory is not an error. */
int datadir_remove(const char *path);

#endif
