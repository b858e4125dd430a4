/* See flush_mark.h. */
#include "storage/log/flush_mark.h"

#include "base/crc32c.h"
#include "storage/disk.h"
#include "storage/log/segment.h"

#include <errno.h>
#include <stdio.h>

enum { FORMAT = 1 };

struct stored_mark {
    uint64_t format, node, next_frame, doubt_term, crc;
};

static uint32_t crc_of(const struct stored_mark *stored)
{
    return crc32c(0, stored, offsetof(struct stored_mark, crc));
}

static int open_file(const char *dir, bool create)
{
    char path[SEGMENT_PATH_MAX];
    snprintf(path, sizeof path, "%s/flushed", dir);
    return disk_open(path, create);
}

void flush_mark_read(struct flush_mark *mark, const char *dir, uint64_t node)
{
    struct stored_mark stored;
    *mark = (struct flush_mark){.file = open_file(dir, false), .must_flush = true};
    if (mark->file < 0 || disk_size(mark->file) == 0) return;
    mark->was_damaged = disk_read(mark->file, 0, &stored, sizeof stored) || stored.format != FORMAT ||
                        stored.node != node || stored.crc != crc_of(&stored);
    if (mark->was_damaged) return;
    mark->next_frame = stored.next_frame;
    mark->doubt_term = stored.doubt_term;
}

int flush_mark_write(struct flush_mark *mark, const char *dir, uint64_t node, uint64_t next_frame)
{
    struct stored_mark stored = {FORMAT, node, next_frame, mark->doubt_term, 0};
    int error = 0;
    stored.crc = crc_of(&stored);
    mark->next_frame = next_frame;
    if (mark->file == -ENOENT || mark->file == -ENOSPC) {
        mark->file = open_file(dir, true);
        if (mark->file >= 0) error = disk_sync_directory(dir);
    }
    if (!error)
        error = mark->file < 0 ? mark->file : disk_write(mark->file, 0, slice_of(&stored, sizeof stored));
    if (!error && mark->must_flush) error = disk_sync(mark->file);
    if (!error) mark->must_flush = false;
    if (!error) mark->is_durable = true;
    return error == -ENOSPC ? 0 : error;
}
