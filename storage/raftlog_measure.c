/* Measures the free space of the log's disk. See raftlog.h. */
#include "storage/raftlog_internal.h"

#include "storage/disk.h"

void raftlog_measure_disk(struct raftlog *log)
{
    log->disk_free = disk_free_bytes(log->dir);
}
