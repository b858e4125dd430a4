/* See small_file.h. */
#include "coordd/node/cluster/small_file.h"

#include "storage/disk.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>

struct path {
    char text[PATH_MAX];
};

static struct path path_of(const char *data_dir, const char *name)
{
    struct path path;
    snprintf(path.text, sizeof path.text, "%s/%s", data_dir, name);
    return path;
}

bool small_file_exists(const char *data_dir, const char *name)
{
    return disk_size_at(path_of(data_dir, name).text) != -ENOENT;
}

bool small_file_read(const char *data_dir, const char *name, void *data, size_t capacity)
{
    int file = disk_open(path_of(data_dir, name).text, false);
    if (file < 0) return file != -ENOENT;
    int64_t size = disk_size(file);
    if (size > 0) disk_read(file, 0, data, (size_t)size < capacity ? (size_t)size : capacity);
    disk_close(file);
    return true;
}

int small_file_write(const char *data_dir, const char *name, struct slice data, bool flush)
{
    int file = disk_open(path_of(data_dir, name).text, true);
    if (file == -EEXIST) file = disk_open(path_of(data_dir, name).text, false);
    if (file < 0) return file;
    int error = disk_write(file, 0, data);
    if (!error && flush) error = disk_sync(file);
    if (!error && flush) error = disk_sync_directory(data_dir);
    disk_close(file);
    return error;
}

void small_file_remove(const char *data_dir, const char *name)
{
    disk_remove(path_of(data_dir, name).text);
}
