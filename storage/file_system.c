#include "storage/file_system.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/vfs.h>
#include <unistd.h>

#define FUSE 0x65735546ul
#define BTRFS 0x9123683Eul

/* Looks up the type of the mount that holds `path`, and returns false if it is not found. statfs reports
 * the same type for all FUSE file systems, so only /proc/self/mountinfo distinguishes them. Its lines have
 * the form "MOUNT PARENT MAJOR:MINOR ... - TYPE SOURCE OPTIONS". */
static bool find_mount_type(const char *path, char name[FILE_SYSTEM_NAME_SIZE])
{
    char line[4096], device[32];
    struct stat info = {0};
    bool found = false;
    FILE *mounts = stat(path, &info) ? NULL : fopen("/proc/self/mountinfo", "re");
    snprintf(device, sizeof device, " %u:%u ", major(info.st_dev), minor(info.st_dev));
    while (mounts && !found && fgets(line, sizeof line, mounts)) {
        const char *type = strstr(line, " - ");
        found = type && strstr(line, device) && sscanf(type, " - %63s", name) == 1;
    }
    if (mounts) fclose(mounts);
    return found;
}

static enum file_system classify_fuse(const char *path, char name[FILE_SYSTEM_NAME_SIZE])
{
    static const char *const pass_through[] = {"virtiofs", "fuse.fuse-overlayfs", "fuseblk"};
    if (find_mount_type(path, name))
        for (size_t i = 0; i < sizeof pass_through / sizeof *pass_through; i++)
            if (strcmp(name, pass_through[i]) == 0) return FILE_SYSTEM_PASS_THROUGH;
    return FILE_SYSTEM_REMOTE;
}

int file_system_of(const char *path, char name[FILE_SYSTEM_NAME_SIZE])
{
    static const struct {
        unsigned long type;
        const char *name;
    } remote[] = {{0x6969, "NFS"},    {0x517B, "SMB"},     {0xFF534D42, "CIFS"},  {0xFE534D42, "SMB2"},
                  {0x01021997, "9P"}, {0x5346414F, "AFS"}, {0x73757245, "Coda"},  {0x00C36400, "Ceph"},
                  {FUSE, "FUSE"},     {0x564C, "NCP"},     {0x0BD00BD0, "Lustre"}};
    struct statfs info;
    if (statfs(path, &info)) return -errno;
    for (size_t i = 0; i < sizeof remote / sizeof *remote; i++) {
        if ((unsigned long)info.f_type != remote[i].type) continue;
        snprintf(name, FILE_SYSTEM_NAME_SIZE, "%s", remote[i].name);
        return remote[i].type == FUSE ? (int)classify_fuse(path, name) : (int)FILE_SYSTEM_REMOTE;
    }
    return FILE_SYSTEM_LOCAL;
}

void file_system_write_in_place(const char *path)
{
    struct statfs info;
    int flags = 0;
    int directory = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (directory < 0) return;
    if (fstatfs(directory, &info) == 0 && (unsigned long)info.f_type == BTRFS &&
        ioctl(directory, FS_IOC_GETFLAGS, &flags) == 0) {
        flags |= (int)FS_NOCOW_FL;
        (void)!ioctl(directory, FS_IOC_SETFLAGS, &flags);
    }
    close(directory);
}
