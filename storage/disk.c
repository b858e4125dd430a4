#include "storage/disk.h"

#include "base/memory.h"
#include "storage/pacing.h"
#include "storage/progress.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

/* A quota that is used up is a full disk. */
static int failed(int error)
{
    return error == EDQUOT ? -ENOSPC : -error;
}

/* After a flush that failed nobody knows what is on the device, whatever the reason was. */
static int flushed(int result)
{
    progress_step();
    if (result == 0) return 0;
    return errno == ENOSPC || errno == EDQUOT ? -EIO : -errno;
}

/* What a process that died had written but not flushed can be read from the page cache, and can still be
 * lost; what could not be flushed can be read there, and is not on the device at all. */
static int settle(int file)
{
    int error = flushed(fdatasync(file));
    if (!error) posix_fadvise(file, 0, 0, POSIX_FADV_DONTNEED);
    return error;
}

int disk_open(const char *path, bool create)
{
    int flags = O_RDWR | O_CLOEXEC | (create ? O_CREAT | O_EXCL : 0);
    int file = open(path, flags, 0600);
    if (file < 0) return failed(errno);
    if (!create) posix_fadvise(file, 0, 0, POSIX_FADV_RANDOM); /* See read_ahead. */
    int error = create ? 0 : settle(file);
    if (!error) return file;
    close(file);
    return error;
}

void disk_close(int file)
{
    close(file);
}

int disk_again(int file)
{
    int again = fcntl(file, F_DUPFD_CLOEXEC, 0);
    return again < 0 ? -errno : again;
}

static void *drop(void *arg)
{
    int *file = arg;
    if (ftruncate(*file, 0)) errno = 0; /* the room comes with the last descriptor then */
    close(*file);
    free(file);
    return NULL;
}

void disk_drop(int file)
{
    pthread_t thread;
    int *dropped = memory_new(sizeof *dropped);
    *dropped = file;
    if (pthread_create(&thread, NULL, drop, dropped))
        drop(dropped);
    else
        pthread_detach(thread);
}

static int allocate_range(int file, uint64_t at, uint64_t size)
{
    int error;
    do error = posix_fallocate(file, (off_t)at, (off_t)size);
    while (error == EINTR);
    return failed(error);
}

/* If the file system lacks fallocate, the C library writes to each block. Those writes are flushed in steps,
 * like any other large write. The file holds no data yet, so a flush may report a full disk. */
int disk_allocate(int file, uint64_t size)
{
    if (size <= PACING_STEP_BYTES || fallocate(file, FALLOC_FL_KEEP_SIZE, 0, 1) == 0 || errno != EOPNOTSUPP)
        return allocate_range(file, 0, size);
    for (uint64_t at = 0; at < size; at += PACING_STEP_BYTES) {
        int error = allocate_range(file, at, size - at < PACING_STEP_BYTES ? size - at : PACING_STEP_BYTES);
        if (error) return error;
        if (fdatasync(file)) return failed(errno);
        progress_step();
    }
    return 0;
}

int64_t disk_size(int file)
{
    struct stat facts;
    return fstat(file, &facts) ? -errno : (int64_t)facts.st_size;
}

int64_t disk_size_at(const char *path)
{
    struct stat facts;
    return stat(path, &facts) ? -errno : (int64_t)facts.st_size;
}

/* The kernel's own readahead creates folios of up to 2 MiB in the page cache. Each later write to such a folio visits
 * all of its blocks, and is accounted with its whole size. An explicit request creates single pages. The kernel limits
 * each request to the device's readahead size. */
static void read_ahead(int file, uint64_t from, uint64_t to)
{
    enum { STEP_BYTES = 128 * 1024, WINDOW_BYTES = 8 * STEP_BYTES };
    if (from / WINDOW_BYTES == to / WINDOW_BYTES) return;
    for (uint64_t at = to; at < to + 2 * (uint64_t)WINDOW_BYTES; at += STEP_BYTES)
        posix_fadvise(file, (off_t)at, STEP_BYTES, POSIX_FADV_WILLNEED);
}

int disk_read(int file, uint64_t offset, void *data, size_t size)
{
    read_ahead(file, offset, offset + size);
    for (size_t done = 0; done < size;) {
        ssize_t got = pread(file, (char *)data + done, size - done, (off_t)(offset + done));
        if (got < 0 && errno == EINTR) continue;
        if (got < 0) return -errno;
        if (got == 0) return -ENODATA;
        done += (size_t)got;
        progress_step();
    }
    return 0;
}

static int write_all(int file, uint64_t offset, struct slice data)
{
    for (size_t done = 0; done < data.size;) {
        ssize_t put = pwrite(file, data.data + done, data.size - done, (off_t)(offset + done));
        if (put < 0 && errno == EINTR) continue;
        if (put < 0) return failed(errno);
        if (put == 0) return -ENOSPC;
        done += (size_t)put;
        progress_step();
    }
    return 0;
}

int disk_write(int file, uint64_t offset, struct slice data)
{
    if (data.size > PACING_STEP_BYTES) pacing_begin(PACING_FAST);
    int error = write_all(file, offset, data);
    pacing_end();
    return error;
}

int disk_sync(int file)
{
    return flushed(fdatasync(file));
}

int disk_sync_directory(const char *path)
{
    int directory = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (directory < 0) return -errno;
    int error = flushed(fsync(directory));
    close(directory);
    return error;
}

int disk_make_directory(const char *path)
{
    return mkdir(path, 0700) && errno != EEXIST ? -errno : 0;
}

int disk_rename(const char *from, const char *to)
{
    return rename(from, to) ? failed(errno) : 0;
}

int disk_remove(const char *path)
{
    return remove(path) ? -errno : 0;
}

static int remove_entry(const char *path, const struct stat *info, int kind, struct FTW *place)
{
    (void)info, (void)kind, (void)place;
    return remove(path);
}

int disk_remove_tree(const char *path)
{
    enum { OPEN_DIRECTORIES = 8 };
    return nftw(path, remove_entry, OPEN_DIRECTORIES, FTW_DEPTH | FTW_PHYS) ? -errno : 0;
}

int disk_list(const char *path, void (*each)(void *context, const char *name), void *context)
{
    DIR *directory = opendir(path);
    if (!directory) return -errno;
    errno = 0;
    for (struct dirent *entry; (entry = readdir(directory)); errno = 0)
        if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0) each(context, entry->d_name);
    int error = -errno;
    closedir(directory);
    return error;
}

int64_t disk_free_bytes(const char *path)
{
    struct statvfs facts;
    if (statvfs(path, &facts)) return -errno;
    return (int64_t)facts.f_bavail * (int64_t)facts.f_frsize;
}

int64_t disk_size_bytes(const char *path)
{
    struct statvfs facts;
    if (statvfs(path, &facts)) return -errno;
    return (int64_t)facts.f_blocks * (int64_t)facts.f_frsize;
}
