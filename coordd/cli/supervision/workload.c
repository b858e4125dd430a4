#include "coordd/cli/supervision/workload.h"

#include "coordd/cli/signals.h"
#include "coordd/cli/supervision/descriptors.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <unistd.h>

/* --- a command --- */

/* Runs in the forked child. A failure is reported in shared->result, which is in shared memory. */
static _Noreturn void exec_command(struct workload *workload, pid_t parent, int output)
{
    char **command = workload->run->args->command;
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (getppid() != parent) _exit(EXIT_LOST);
    if (workload->run->input >= 0) dup2(workload->run->input, STDIN_FILENO);
    if (output >= 0) dup2(output, STDOUT_FILENO);
    cli_export(workload->run->args); /* for coordd commands that the command itself runs */
    if (workload->run->series) workload->run->series->export_variables(workload->run);
    descriptors_hide_others();
    signals_restore();
    /* The process may have been stopped, or the machine suspended, since the grant was received. */
    if (boot_ms() >= atomic_load(&workload->shared->stop_ms)) {
        workload->shared->result.lost = true;
        _exit(EXIT_LOST);
    }
    execvp(command[0], command);
    workload->shared->result.error = errno;
    _exit(EXIT_NOT_FOUND);
}

static int start_command(struct workload *workload)
{
    int ends[2] = {-1, -1};
    pid_t self = getpid();
    if (workload->run->output && pipe2(ends, O_CLOEXEC)) abort();
    workload->command = fork();
    if (workload->command == 0) exec_command(workload, self, ends[1]);
    if (workload->command < 0) {
        workload->shared->result.error = errno;
        workload->exited = true;
    }
    if (ends[1] >= 0) close(ends[1]);
    if (ends[0] >= 0) fcntl(ends[0], F_SETFL, O_NONBLOCK);
    return ends[0];
}

static void signal_command(struct workload *workload, int number)
{
    if (!workload->exited) kill(workload->command, number);
}

static void follow_command(struct workload *workload)
{
    (void)workload;
}

/* --- the program behind --pipe, which the main process serves --- */

static int start_nothing(struct workload *workload)
{
    (void)workload;
    return -1;
}

static void signal_program(struct workload *workload, int number)
{
    workload->shared->signal_due |= signals_is_termination(number);
}

/* The work ends when the program has answered, or when it can no longer be waited for. */
static void follow_program(struct workload *workload)
{
    struct shared *shared = workload->shared;
    if (workload->exited) return;
    if (shared_take_answer(shared, workload->run)) {
        workload->exited = true;
    } else if (shared->result.main_killed || boot_ms() >= atomic_load(&shared->kill_ms)) {
        shared_begin_stop(shared);
        workload->exited = shared->result.lost = true;
    }
}

/* --- nothing --- */

/* The run ends as if a command had handled the signal and exited with status 0. */
static void signal_nothing(struct workload *workload, int number)
{
    workload->exited |= signals_is_termination(number);
}

/* The run also ends if the grant is lost or the main process was killed. */
static void follow_nothing(struct workload *workload)
{
    struct run_result *result = &workload->shared->result;
    result->lost |= result->rejected;
    workload->exited |= result->main_killed || result->lost;
}

const struct workload_kind *workload_kind_of(const struct cli_args *args)
{
    static const struct workload_kind command = {start_command, signal_command, follow_command, false};
    static const struct workload_kind program = {start_nothing, signal_program, follow_program, true};
    static const struct workload_kind nothing = {start_nothing, signal_nothing, follow_nothing, false};
    return args->pipe ? &program : args->has_command ? &command : &nothing;
}
