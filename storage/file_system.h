/* Classifies the file system of a data directory, to decide whether its locks and flushes can be trusted. */
#ifndef COORDD_STORAGE_FILE_SYSTEM_H
#define COORDD_STORAGE_FILE_SYSTEM_H

enum file_system {
    FILE_SYSTEM_LOCAL,
    FILE_SYSTEM_PASS_THROUGH, /* pass-through: a FUSE program or a VM host is relied on to forward flushes */
    FILE_SYSTEM_REMOTE
};
enum { FILE_SYSTEM_NAME_SIZE = 64 };
/* Returns an enum file_system or a negative errno. Sets `name` unless the file system is local. */
int file_system_of(const char *path, char name[FILE_SYSTEM_NAME_SIZE]);
/* On btrfs, disables copy-on-write for files that are created in the directory from now on. Otherwise
 * writes to preallocated space could still fail on a full disk. This also disables the checksums of btrfs,
 * which is acceptable because coordd's files have their own. */
void file_system_write_in_place(const char *path);

#endif
