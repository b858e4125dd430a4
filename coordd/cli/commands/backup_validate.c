/* See backup_validate.h. A child process does all the work, because a failed check or a lack of memory ends the
 * process, and the backup must then still be kept and its failure reported. */
#include "coordd/cli/commands/backup_validate.h"

#include "base/check.h"
#include "base/failure.h"
#include "base/resource.h"
#include "coord/coord.h"
#include "coordd/cli/signals.h"
#include "coordd/offline/backup_file.h"
#include "coordd/process/limits.h"
#include "storage/disk.h"
#include "storage/file_system.h"

#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

static char *cause; /* OFFLINE_ERROR bytes that are shared with the child */
static char
    *checking; /* The shared byte after them is set while only the backup's records can cause a failure. */

static bool interrupted;

static void end_child(const char *reason)
{
    if (strstr(reason, "out of memory")) {
        reason = "the checks need more memory than this process may use";
        *checking = false;
    }
    snprintf(cause, OFFLINE_ERROR, "%s", reason);
    _exit(1);
}

/* At the limit of a container, the kernel would kill the parent too. An allocation must fail before that. */
static void limit_memory(void)
{
    struct rlimit before;
    limits_size_memory();
    if (getrlimit(RLIMIT_DATA, &before)) return;
    setrlimit(RLIMIT_DATA, &(struct rlimit){memory_limit() / 8 * 7, before.rlim_max});
    /* A sanitizer or an emulator has already reserved more than that. */
    if (mmap(NULL, 1, PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0) == MAP_FAILED)
        setrlimit(RLIMIT_DATA, &before);
}

static _Noreturn void unpack_and_check(const char *path, const char *scratch)
{
    struct backup_file file = {.path = path, .error = cause, .fd = -1, .skips_validation = true};
    struct datadir_contents contents = {0};
    struct arena arena = {0};
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    setrlimit(RLIMIT_CORE, &(struct rlimit){0});
    fatal_tell(end_child);
    limit_memory();
    if (!backup_file_open(&file, "backup")) _exit(1);
    file.path = "the backup"; /* Messages must not name the temporary file. */
    struct datadir *directory =
        backup_file_check(&file) ? datadir_take_to_restore(scratch, cause, OFFLINE_ERROR) : NULL;
    if (!directory ||
        !datadir_open(directory, &(struct datadir_settings){0}, &arena, &contents, cause, OFFLINE_ERROR))
        _exit(1);
    struct next_state *next = backup_file_load(&file, directory);
    if (!next) _exit(1);
    *checking = true;
    coord_check(state_rows(next->state), &arena);
    _exit(0);
}

static bool run_child(const char *path, const char *scratch, char *error, size_t error_size)
{
    const sigset_t *signals = signals_block();
    int status = -1;
    checking = cause + OFFLINE_ERROR;
    pid_t child = fork();
    if (child < 0) return FAILURE(error, error_size, "no process can be started: %s", strerror(errno));
    if (!child) unpack_and_check(path, scratch);
    while (!waitpid(child, &status, WNOHANG)) {
        interrupted |= signals_is_termination(sigwaitinfo(signals, NULL));
        if (interrupted) kill(child, SIGKILL);
    }
    if (interrupted) return FAILURE(error, error_size, "interrupted");
    if (!status) return true;
    if (strcmp(cause, OFFLINE_NO_SPACE) == 0)
        return FAILURE(error, error_size, "%s has no space for the unpacked backup", scratch);
    if (!*cause) signals_describe_status(status, cause, OFFLINE_ERROR);
    return FAILURE(error, error_size, "%s", cause);
}

/* The directory next to the backup has a fixed name, so that the next run deletes what a killed run has left. A state
 * store cannot be on a network file system. */
static bool create_scratch(const char *path, char *scratch, size_t size)
{
    if (file_system_of(path, (char[FILE_SYSTEM_NAME_SIZE]){0}) == FILE_SYSTEM_REMOTE) {
        const char *parent = getenv("TMPDIR");
        snprintf(scratch, size, "%s/coordd-unpacked-XXXXXX", parent && *parent ? parent : "/tmp");
        return mkdtemp(scratch) != NULL;
    }
    snprintf(scratch, size, "%s.unpacked", path);
    disk_remove_tree(scratch);
    return mkdir(scratch, 0700) == 0;
}

static bool passes(const char *path, char *error, size_t error_size)
{
    char scratch[PATH_MAX + 32];
    if (!create_scratch(path, scratch, sizeof scratch))
        return FAILURE(error, error_size, "%s cannot be created: %s", scratch, strerror(errno));
    cause = mmap(NULL, OFFLINE_ERROR + 1, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    bool good = cause == MAP_FAILED ? FAILURE(error, error_size, "%s", strerror(errno))
                                    : run_child(path, scratch, error, error_size);
    if (disk_remove_tree(scratch)) fprintf(stderr, "warning: %s could not be deleted\n", scratch);
    return good;
}

enum validation backup_validate(const char *path, char *error, size_t error_size)
{
    if (passes(path, error, error_size)) return VALIDATION_PASSED;
    return interrupted || (checking && *checking) ? VALIDATION_FAILED : VALIDATION_IMPOSSIBLE;
}
