#include "coordd/offline/backup_file.h"

#include "base/failure.h"
#include "coord/level.h"
#include "coordd/offline/etcd_snapshot.h"
#include "coordd/offline/validation.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

static bool fail_to_read(struct backup_file *file)
{
    return FAILURE(file->error, OFFLINE_ERROR, "%s cannot be read: %s", file->path, strerror(errno));
}

static bool read_file(struct backup_file *file, struct backup_reader *reader)
{
    static char chunk[256 * 1024];
    for (uint64_t at = 0; at < file->size;) {
        uint64_t left = file->size - at;
        ssize_t got = pread(file->fd, chunk, left < sizeof chunk ? left : sizeof chunk, (off_t)at);
        if (got < 0) return fail_to_read(file);
        if (!got || !backup_read(reader, slice_of(chunk, (size_t)got))) break;
        at += (uint64_t)got;
    }
    if (backup_read_finish(reader)) return true;
    if (*backup_fault(reader))
        snprintf(file->error, OFFLINE_ERROR, "%s %s", file->path, backup_fault(reader));
    return false;
}

/* Accepts the padding and the hash that follow a backup which was saved through the etcd API. */
static bool skip_trailer(struct backup_file *file, uint64_t backup_end)
{
    uint64_t extra = file->size - backup_end;
    if (!backup_end || extra >= ETCD_SNAPSHOT_BLOCK + ETCD_SNAPSHOT_HASH ||
        !etcd_snapshot_fingerprint(file->fd, file->size))
        return false;
    file->size = backup_end;
    return true;
}

bool backup_file_open(struct backup_file *file, const char *command)
{
    struct stat info;
    if (stat(file->path, &info) == 0 && !S_ISREG(info.st_mode))
        return FAILURE(file->error, OFFLINE_ERROR,
                       "%s is not a regular file; %s reads the backup twice, so write it to a file first",
                       file->path, command);
    file->fd = open(file->path, O_RDONLY | O_CLOEXEC);
    if (file->fd < 0 || fstat(file->fd, &info)) return fail_to_read(file);
    file->size = (uint64_t)info.st_size;
    return true;
}

bool backup_file_check(struct backup_file *file)
{
    struct backup_reader *reader = backup_reader_new(NULL, NULL);
    bool good = (read_file(file, reader) || skip_trailer(file, backup_size(reader))) &&
                offline_supports_level(backup_head(reader)->level, file->path, file->error);
    file->cluster = backup_head(reader)->cluster;
    file->last = backup_place(reader)->index;
    backup_reader_free(reader);
    return good;
}

static bool import_chunk(void *context, uint64_t number, struct slice chunk)
{
    struct backup_file *file = context;
    enum intake_result result = snapshot_intake_chunk(file->intake, number, chunk);
    if (result == INTAKE_NO_SPACE) snprintf(file->error, OFFLINE_ERROR, OFFLINE_NO_SPACE);
    if (result == INTAKE_BAD)
        snprintf(file->error, OFFLINE_ERROR, "%s changed while it was being read; try again", file->path);
    return result == INTAKE_MORE || result == INTAKE_WHOLE;
}

struct next_state *backup_file_load(struct backup_file *file, struct datadir *directory)
{
    file->intake = snapshot_intake_begin(directory, file->error, OFFLINE_ERROR);
    if (!file->intake) return NULL;
    struct backup_reader *reader = backup_reader_new(import_chunk, file);
    bool good = read_file(file, reader);
    backup_reader_free(reader);
    if (!good) return NULL;
    /* No checksum ties the level in the header to the rows. */
    struct next_state *next = snapshot_intake_state(file->intake);
    good = offline_supports_level(level_of(state_rows(next->state)), file->path, file->error) &&
           (file->skips_validation || validation_passes(state_rows(next->state), file->path, file->error));
    return good ? next : NULL;
}
