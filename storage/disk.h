/* The file operations of the storage layer. disk.c implements them for Linux. The simulator links its own
 * implementation, which loses, tears and corrupts writes. Storage code must therefore access files only
 * through these functions; the exceptions are LMDB and the setup of directories.
 *
 * A function that can fail returns 0 or a non-negative result on success, and a negative errno otherwise. */
#ifndef COORDD_STORAGE_DISK_H
#define COORDD_STORAGE_DISK_H

#include "base/slice.h"

/* Opens a file for reading and writing, and returns its descriptor. With `create`, the file must not exist
 * and is created with mode 0600. An existing file is flushed and evicted from the page cache, so that
 * reads return what the device really holds. */
int disk_open(const char *path, bool create);
void disk_close(int file);
/* Duplicates the descriptor. */
int disk_again(int file);
/* Truncates the file to release its space, and closes it. Other descriptors of the file then find it
 * empty. This runs in a background thread, because a few gigabytes take about a second. */
void disk_drop(int file);
/* Allocates the first `size` bytes of the file on the device, so that later writes to them cannot fail on
 * a full disk. Newly allocated bytes read as zeros. */
int disk_allocate(int file, uint64_t size);
int64_t disk_size(int file);
/* Returns the size of a file without opening it, because disk_open would flush it. */
int64_t disk_size_at(const char *path);
/* Reads exactly `size` bytes or fails. Reading past the end of the file returns -ENODATA. */
int disk_read(int file, uint64_t offset, void *data, size_t size);
/* A large write is paced (pacing.h), so it may wait for the device and report its failure as -EIO. */
int disk_write(int file, uint64_t offset, struct slice data);
/* Calls fdatasync. Never returns -ENOSPC, because a failed flush must not be retried like a full disk. */
int disk_sync(int file);
/* Makes the creations, renames and removals in a directory durable. */
int disk_sync_directory(const char *path);
/* Creates a directory with mode 0700. An existing directory is not an error. */
int disk_make_directory(const char *path);
int disk_rename(const char *from, const char *to);
/* Removes a file or an empty directory. */
int disk_remove(const char *path);
/* Deletes a directory with all its contents, without following symbolic links. */
int disk_remove_tree(const char *path);
/* Calls `each` with every name in the directory except "." and "..". */
int disk_list(const char *path, void (*each)(void *context, const char *name), void *context);
/* Returns the bytes available to an unprivileged user on the file system that holds `path`. */
int64_t disk_free_bytes(const char *path);
/* Returns the size of the file system that contains the path, or a negative errno. */
int64_t disk_size_bytes(const char *path);

#endif
