/* Measures the free space of the log's disk. See raftlog.h. */
#include "storage/log/raftlog_internal.h"

#include "storage/disk.h"

void raftlog_measure_disk(struct raftlog *log)
{
    log->disk_free = disk_free_bytes(log->dir);
}

void raftlog_disk_changed(struct raftlog *log)
{
    raftlog_measure_disk(log);
    log->looked = false;
}
