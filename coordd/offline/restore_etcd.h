/* The steps of `coordd restore` for a snapshot of etcd. */
#ifndef COORDD_OFFLINE_RESTORE_ETCD_H
#define COORDD_OFFLINE_RESTORE_ETCD_H

#include "coordd/offline/etcd_snapshot.h"

struct restore_etcd {
    const char *file;
    struct etcd_snapshot snapshot;
    uint64_t fingerprint;
};

/* Verifies the file, which must stay open until the import has ended. */
bool restore_etcd_check(struct restore_etcd *restore, const char *file, int fd, uint64_t size,
                        char error[OFFLINE_ERROR]);
/* Makes the snapshot the state of a directory that has just been created. */
bool restore_etcd_import(struct restore_etcd *restore, struct datadir *directory,
                         struct datadir_contents *contents, char error[OFFLINE_ERROR]);
void restore_etcd_report(const struct restore_etcd *restore);

#endif
