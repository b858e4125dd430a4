/* What `coordd convert` gives to a target, which writes a backup in the format of another system. */
#ifndef COORDD_OFFLINE_CONVERT_H
#define COORDD_OFFLINE_CONVERT_H

#include "coordd/offline/offline.h"

struct conversion {
    /* The target creates a file or a directory here. After a success it is flushed and gets its final name, and
     * otherwise it is deleted. */
    const char *output;
    struct rows *rows;          /* The state in the backup, which the target only reads. */
    uint64_t revision, time_ms; /* Its last log entry. */
    struct buffer report;       /* Printed after a success: what was written, and what was left out. */
    char error[OFFLINE_ERROR];
};

bool convert_to_etcd(struct conversion *conversion);

#endif
