/* See backup_pipe.h. The command reads the file itself. If this process fed it through a pipe and was killed, the
 * command would see a normal end of its input, and would store a truncated backup. */
#include "coordd/cli/commands/backup_pipe.h"

#include "base/check.h"
#include "base/failure.h"
#include "coordd/cli/signals.h"
#include "storage/disk.h"

#include <errno.h>
#include <fcntl.h>
#include <spawn.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

/* Returns 0 or an error number. The shell is bash, because Debian 12's sh lacks pipefail. It gets a new session, so that
 * one signal reaches all of its programs, and a prompt for a password fails instead of hanging. */
static int start(const char *command, int input, pid_t *shell)
{
    const char *arguments[] = {"bash", "-e", "-o", "pipefail", "-c", "--", command, NULL};
    posix_spawn_file_actions_t actions;
    posix_spawnattr_t attributes;
    sigset_t signals;
    CHECK(!posix_spawn_file_actions_init(&actions) && !posix_spawnattr_init(&attributes));
    CHECK(!posix_spawn_file_actions_adddup2(&actions, input, STDIN_FILENO));
    sigemptyset(&signals);
    posix_spawnattr_setsigmask(&attributes, &signals);
    sigaddset(&signals, SIGPIPE);
    posix_spawnattr_setsigdefault(&attributes, &signals);
    posix_spawnattr_setflags(&attributes,
                             POSIX_SPAWN_SETSID | POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF);
    int error = posix_spawnp(shell, arguments[0], &actions, &attributes, (char *const *)arguments, environ);
    posix_spawnattr_destroy(&attributes);
    posix_spawn_file_actions_destroy(&actions);
    return error;
}

/* Returns false if a signal has interrupted the command. A second signal kills it. */
static bool wait_for(pid_t shell, int *status)
{
    bool interrupted = false;
    pid_t ended;
    while (!(ended = waitpid(shell, status, WNOHANG))) {
        if (!signals_is_termination(sigwaitinfo(signals_block(), NULL))) continue;
        kill(-shell, interrupted ? SIGKILL : SIGTERM);
        interrupted = true;
    }
    CHECK(ended == shell);
    return !interrupted;
}

static bool run(const char *command, int input, const char *name, char *error, size_t error_size)
{
    pid_t shell = 0;
    int status = 0;
    char ending[32];
    signals_block();
    CHECK(setenv("COORDD_BACKUP_NAME", name, 1) == 0);
    int failure = start(command, input, &shell);
    if (failure) return FAILURE(error, error_size, "--pipe cannot run bash: %s", strerror(failure));
    if (!wait_for(shell, &status)) return FAILURE(error, error_size, "the --pipe command was interrupted");
    signals_describe_status(status, ending, sizeof ending);
    if (status) return FAILURE(error, error_size, "the --pipe command failed (%s)", ending);
    return lseek(input, 0, SEEK_CUR) == disk_size(input) ||
           FAILURE(error, error_size, "the --pipe command did not read its standard input to the end");
}

bool backup_pipe(const char *command, const char *path, const char *name, char *error, size_t error_size)
{
    int input = open(path, O_RDONLY | O_CLOEXEC);
    if (input < 0) return FAILURE(error, error_size, "--pipe cannot read the backup: %s", strerror(errno));
    bool good = run(command, input, name, error, error_size);
    close(input);
    return good;
}
