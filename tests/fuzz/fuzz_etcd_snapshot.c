/* Any bytes as the database of an etcd snapshot, whose hash is taken to be correct. The import either explains its
 * failure or leaves rows that satisfy all invariants. */
#include "base/check.h"
#include "coord/coord.h"
#include "coord/event.h"
#include "coordd/offline/etcd_snapshot.h"
#include "tests/support/rows_memory.h"

#include <sys/mman.h>
#include <unistd.h>

static bool proceed(void *context)
{
    (void)context;
    return true;
}

static void import(struct etcd_snapshot *snapshot)
{
    struct rows *rows = rows_memory_begun();
    struct arena arena = {0};
    bool imported = etcd_snapshot_import(snapshot, rows);
    struct buffer access = snapshot->access;
    for (size_t i = 0; i < access.size; i++)
        CHECK(access.data[i] == '\n' || (access.data[i] >= ' ' && access.data[i] <= '~'));
    if (imported) {
        coord_check(rows, &arena);
        for (const struct event *event = events_next(rows, &arena, snapshot->floor); event;)
            event = events_next(rows, &arena, event->revision);
    } else {
        CHECK(*snapshot->fault);
    }
    buffer_free(&access);
    arena_free(&arena);
    rows_memory_free(rows);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct etcd_snapshot snapshot = {.time_ms = 1, .progress = proceed};
    int fd = memfd_create("snapshot", 0);
    CHECK(fd >= 0 && write(fd, data, size) == (ssize_t)size);
    if (bolt_open(&snapshot.bolt, fd, size)) import(&snapshot);
    close(fd);
    return 0;
}
