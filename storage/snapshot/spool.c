/* See spool.h. Each string follows its size. */
#include "storage/snapshot/spool.h"

#include "base/memory.h"
#include "storage/datadir_internal.h"
#include "storage/disk.h"
#include "storage/pacing.h"

struct spool {
    int file;
    uint64_t taken, flushed, size; /* Offsets in the file. */
};

/* A start removes the folder, in case a crash has left the name. */
struct spool *spool_open(struct datadir *directory)
{
    char path[PATH_SIZE];
    datadir_inside(directory, "snap", path);
    if (disk_make_directory(path)) return NULL;
    datadir_inside(directory, "snap/spool", path);
    int file = disk_open(path, true);
    disk_remove(path);
    if (file < 0) return NULL;
    struct spool *spool = memory_new(sizeof *spool);
    spool->file = file;
    return spool;
}

bool spool_is_empty(const struct spool *spool)
{
    return spool->taken == spool->size;
}

/* The flushes keep the kernel from writing the whole file in one burst, which would delay the log. */
bool spool_add(struct spool *spool, struct slice bytes)
{
    if (disk_write(spool->file, spool->size, slice_of(&bytes.size, sizeof bytes.size)) ||
        disk_write(spool->file, spool->size + sizeof bytes.size, bytes))
        return false;
    spool->size += sizeof bytes.size + bytes.size;
    if (spool->size - spool->flushed < PACING_STEP_BYTES) return true;
    spool->flushed = spool->size;
    return disk_sync(spool->file) == 0;
}

bool spool_take(struct spool *spool, struct buffer *out)
{
    size_t size = 0;
    uint64_t offset = spool->taken + sizeof size;
    out->size = 0;
    if (offset > spool->size || disk_read(spool->file, spool->taken, &size, sizeof size) ||
        size > spool->size - offset || disk_read(spool->file, offset, buffer_reserve(out, size), size))
        return false;
    out->size = size;
    spool->taken = offset + size;
    return true;
}

void spool_close(struct spool *spool)
{
    if (spool) disk_drop(spool->file);
    free(spool);
}
