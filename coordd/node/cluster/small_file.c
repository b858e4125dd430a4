/* See small_file.h. */
#include "coordd/node/cluster/small_file.h"

#include "storage/disk.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>

static int open_file(const char *data_dir, const char *name, bool create)
{
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/%s", data_dir, name);
    return disk_open(path, create);
}

bool small_file_read(const char *data_dir, const char *name, void *data, size_t capacity)
{
    int file = open_file(data_dir, name, false);
    if (file < 0) return file != -ENOENT;
    int64_t size = disk_size(file);
    if (size > 0) disk_read(file, 0, data, (size_t)size < capacity ? (size_t)size : capacity);
    disk_close(file);
    return true;
}

int small_file_write(const char *data_dir, const char *name, struct slice data, bool flush)
{
    int file = open_file(data_dir, name, true);
    if (file == -EEXIST) file = open_file(data_dir, name, false);
    if (file < 0) return file;
    int error = disk_write(file, 0, data);
    if (!error && flush) error = disk_sync(file);
    if (!error && flush) error = disk_sync_directory(data_dir);
    disk_close(file);
    return error;
}
