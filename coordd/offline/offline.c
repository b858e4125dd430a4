#include "coordd/offline/offline.h"

#include "base/failure.h"

#include <errno.h>
#include <libgen.h>
#include <linux/capability.h>
#include <signal.h>
#include <stdio.h>
#include <sys/fsuid.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

/* Turns an abort into exit code 1. The code in base/check.h has already printed the cause. */
static void on_fatal(int number)
{
    (void)number;
    _exit(1);
}

bool offline_wants_help(int argc, char **argv)
{
    for (int i = 0; i < argc; i++)
        if (strcmp(argv[i], "--help") == 0) return true;
    return false;
}

void offline_prepare_process(void)
{
    signal(SIGABRT, on_fatal);
    umask(077);
}

bool offline_begin(struct config *config, const char *command, int argc, char **argv)
{
    char error[512];
    offline_prepare_process();
    if (config_read(config, argc, argv, error, sizeof error)) return true;
    fprintf(stderr, "coordd %s: %s\n", command, error);
    return false;
}

int offline_failed(const char *command, const char *error)
{
    fprintf(stderr, "coordd %s: %s\n", command, error);
    return 1;
}

static bool find_owner(const char *data_dir, struct stat *owner)
{
    char path[4096];
    if (stat(data_dir, owner) == 0) return true;
    snprintf(path, sizeof path, "%s", data_dir);
    return errno == ENOENT && stat(dirname(path), owner) == 0;
}

/* Switches the file system user and group. That drops root's capability to enter directories regardless of
 * their permissions, so the capabilities are enabled again afterwards. */
static bool change_owner(const struct stat *owner)
{
    struct __user_cap_header_struct head = {.version = _LINUX_CAPABILITY_VERSION_3};
    struct __user_cap_data_struct capabilities[_LINUX_CAPABILITY_U32S_3];
    setfsgid(owner->st_gid);
    setfsuid(owner->st_uid);
    if ((uid_t)setfsuid((uid_t)-1) != owner->st_uid || syscall(SYS_capget, &head, capabilities)) return false;
    for (size_t i = 0; i < _LINUX_CAPABILITY_U32S_3; i++)
        capabilities[i].effective = capabilities[i].permitted;
    return syscall(SYS_capset, &head, capabilities) == 0;
}

bool offline_become_owner(const char *data_dir, unsigned *user, char error[OFFLINE_ERROR])
{
    struct stat owner;
    if (geteuid() != 0 || !find_owner(data_dir, &owner) || owner.st_uid == 0) return true;
    *user = owner.st_uid;
    if (change_owner(&owner)) return true;
    return FAILURE(
        error, OFFLINE_ERROR,
        "%s belongs to user %u, who could not use files created by root; run this command as that user",
        data_dir, *user);
}

void offline_end(struct datadir *directory, struct datadir_contents *contents)
{
    if (contents->state) state_close(contents->state);
    if (contents->log) raftlog_close(contents->log);
    if (directory) datadir_close(directory);
}
