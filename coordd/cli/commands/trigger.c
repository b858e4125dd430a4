#include "coordd/cli/commands/trigger.h"

#include "base/check.h"
#include "base/units.h"
#include "coordd/cli/signals.h"
#include "coordd/cli/supervision/tree.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <sys/select.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

enum {
    QUIET_MS = 200,      /* a burst ends after this time without a change */
    DELAY_MAX_MS = 2000, /* continuous changes delay a run by at most this time */
    SLOW_MS = 10000,     /* a run is reported at this age, and whenever its age has doubled */
    KILL_MS = 5000,      /* from SIGTERM to SIGKILL after a timeout */
    RETRY_MS = 1000,
    RETRY_MAX_MS = 30000
};

void trigger_request(struct trigger *trigger)
{
    uint64_t now = boot_ms();
    if (!trigger->first_ms) trigger->first_ms = now;
    trigger->due_ms = lesser(now + QUIET_MS, trigger->first_ms + DELAY_MAX_MS);
}

static void retry_later(struct trigger *trigger, const char *cause)
{
    trigger->retry_ms = trigger->retry_ms ? lesser(trigger->retry_ms * 2, RETRY_MAX_MS) : RETRY_MS;
    if (!trigger->due_ms) trigger->due_ms = boot_ms() + trigger->retry_ms;
    cli_message(trigger->args, "%s failed: %s; retrying within %s", trigger->args->command[0], cause,
                units_duration(trigger->retry_ms).text);
}

static _Noreturn void exec_command(struct cli_args *args, int report)
{
    /* A server that the command starts must not keep the connection to the node open. */
    for (int file = STDERR_FILENO + 1; file < FD_SETSIZE; file++) fcntl(file, F_SETFD, FD_CLOEXEC);
    cli_export(args);
    signals_restore();
    execvp(args->command[0], args->command);
    int error = errno;
    _exit(write(report, &error, sizeof error) < 0 ? EXIT_FAILED : EXIT_NOT_FOUND);
}

/* Returns 0, or the errno that kept the command from starting. */
static int spawn(struct trigger *trigger)
{
    int report[2];
    if (pipe2(report, O_CLOEXEC)) return errno;
    pid_t process = fork();
    if (process == 0 && trigger->timeout_ms) setpgid(0, 0); /* so that a timeout also finds orphans */
    if (process == 0) exec_command(trigger->args, report[1]);
    int error = process < 0 ? errno : 0;
    close(report[1]);
    if (!error && read(report[0], &error, sizeof error) <= 0) trigger->process = process;
    close(report[0]);
    return error;
}

static void start(struct trigger *trigger)
{
    CHECK(!trigger->process);
    trigger->first_ms = trigger->due_ms = 0;
    trigger->started_ms = boot_ms();
    trigger->warn_after_ms = SLOW_MS;
    trigger->stop_signal = 0;
    int error = spawn(trigger);
    if (error && !trigger->has_started) {
        cli_message(trigger->args, "cannot run %s: %s", trigger->args->command[0], strerror(error));
        _exit(error == ENOENT ? EXIT_NOT_FOUND : EXIT_NOT_RUN);
    }
    trigger->has_started = true;
    if (error) retry_later(trigger, strerror(error));
}

static void finish(struct trigger *trigger, int status)
{
    char cause[32];
    if (trigger->stop_signal) kill(-trigger->process, SIGKILL);
    trigger->process = 0;
    signals_describe_status(status, cause, sizeof cause);
    if (!status && !trigger->stop_signal)
        trigger->retry_ms = 0;
    else if (!trigger->signal)
        retry_later(trigger, trigger->stop_signal ? "it did not finish within --run-timeout" : cause);
}

static void handle_signals(struct trigger *trigger)
{
    struct signalfd_siginfo info;
    while (read(trigger->fds[0], &info, sizeof info) == sizeof info) {
        if (!signals_is_termination((int)info.ssi_signo)) continue;
        trigger->signal = (int)info.ssi_signo;
        if (trigger->process)
            kill(trigger->timeout_ms ? -trigger->process : trigger->process, trigger->signal);
    }
    int status;
    for (pid_t process; (process = waitpid(-1, &status, WNOHANG)) > 0;)
        if (process == trigger->process) finish(trigger, status);
    if (trigger->signal && !trigger->process) signals_exit(trigger->signal);
}

/* Reports a slow run, and stops it at its timeout. Returns the milliseconds until the next call. */
static int watch_run(struct trigger *trigger)
{
    uint64_t age_ms = boot_ms() - trigger->started_ms, timeout_ms = trigger->timeout_ms;
    CHECK(trigger->process > 1);
    if (age_ms >= trigger->warn_after_ms) {
        cli_message(trigger->args,
                    "warning: %s has been running for %s, and later changes must wait for it%s",
                    trigger->args->command[0], units_duration(trigger->warn_after_ms).text,
                    timeout_ms ? "" : "; --run-timeout stops a run that hangs");
        trigger->warn_after_ms *= 2;
    }
    if (!timeout_ms) return RETRY_MS;
    if (age_ms < timeout_ms) return (int)lesser(timeout_ms - age_ms, RETRY_MS);
    int number = age_ms - timeout_ms < KILL_MS ? SIGTERM : SIGKILL;
    if (number != trigger->stop_signal) {
        kill(trigger->process, SIGSTOP); /* a script must not continue when its child ends */
        tree_signal(trigger->process, number);
        kill(trigger->process, number);
        kill(trigger->process, SIGCONT);
    }
    trigger->stop_signal = number;
    return RETRY_MS;
}

static int poll_hook(void *context)
{
    struct trigger *trigger = context;
    handle_signals(trigger);
    uint64_t now = boot_ms();
    if (!trigger->process && trigger->due_ms && now >= trigger->due_ms) start(trigger);
    if (trigger->process) return watch_run(trigger);
    return trigger->due_ms > now ? (int)(trigger->due_ms - now) : RETRY_MAX_MS;
}

void trigger_open(struct trigger *trigger, struct cli_args *args, struct client *client, uint64_t timeout_ms)
{
    *trigger = (struct trigger){.args = args,
                                .timeout_ms = timeout_ms,
                                .fds = {signalfd(-1, signals_block(), SFD_CLOEXEC | SFD_NONBLOCK), -1}};
    client_set_poll_hook(client, trigger->fds, poll_hook, trigger);
}

void trigger_close(struct trigger *trigger)
{
    while (trigger->process) {
        poll(&(struct pollfd){.fd = trigger->fds[0], .events = POLLIN}, 1, watch_run(trigger));
        handle_signals(trigger);
    }
    close(trigger->fds[0]);
}
