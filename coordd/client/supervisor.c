#include "coordd/client/supervisor.h"

#include "coordd/client/signals.h"
#include "coordd/client/tree.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

enum {
    KILL_POLL_MS = 20,        /* while the command is killed: for what it starts meanwhile */
    GRACE_MS = 10000,         /* from SIGTERM to SIGKILL, if the lease lasts that long */
    DUPLICATE_SIGNAL_MS = 500 /* a signal that comes to the keeper twice in that time is the same */
};

/* --- in both processes --- */

uint64_t run_timeout_stop_ms(const struct run *run)
{
    if (!run->timeout_ms) return UINT64_MAX;
    return run->started_ms + run->timeout_ms - min_ms(run->timeout_ms / 4, GRACE_MS * 3 / 2);
}

void shared_set_deadlines(struct shared *shared, const struct run *run)
{
    uint64_t stop_ms = run_timeout_stop_ms(run), kill_ms = UINT64_MAX;
    if (run->timeout_ms)
        kill_ms = run->started_ms + run->timeout_ms - min_ms(run->timeout_ms / 10, GRACE_MS / 2);
    if (!run->outlives_lease) {
        stop_ms = min_ms(stop_ms, client_lease_stop_ms(&run->lease));
        kill_ms = min_ms(kill_ms, client_lease_kill_ms(&run->lease));
    }
    atomic_store(&shared->sent_ms, run->lease.sent_ms);
    atomic_store(&shared->kill_ms, kill_ms);
    atomic_store(&shared->stop_ms, stop_ms);
}

/* Wakes this process then, at once if the machine has slept until later: a timeout stands still meanwhile. */
static void wake_at(uint64_t ms)
{
    static timer_t timer;
    static pid_t owner; /* of the timer: a fork does not inherit it */
    struct sigevent event = {.sigev_notify = SIGEV_SIGNAL, .sigev_signo = SIGCHLD};
    struct itimerspec at = {
        .it_value = {.tv_sec = (time_t)(ms / 1000), .tv_nsec = (long)(ms % 1000) * 1000000}};
    if (owner != getpid() && timer_create(CLOCK_BOOTTIME, &event, &timer)) return;
    owner = getpid();
    timer_settime(timer, TIMER_ABSTIME, &at, NULL);
}

int shared_enforce_deadlines(struct shared *shared, pid_t supervisor)
{
    uint64_t now = boot_ms(), kill_ms = atomic_load(&shared->kill_ms),
             stop_ms = atomic_load(&shared->stop_ms);
    if (now >= kill_ms) {
        shared->result.lost |= !atomic_exchange(&shared->stopping, true);
        tree_signal(supervisor, SIGKILL);
        return KILL_POLL_MS;
    }
    if (now >= stop_ms && !atomic_exchange(&shared->stopping, true)) {
        shared->result.lost = true;
        tree_signal(supervisor, SIGTERM);
    }
    uint64_t next = now >= stop_ms ? kill_ms : stop_ms;
    if (next != UINT64_MAX) wake_at(next);
    return next - now < 1000 ? (int)(next - now) : 1000;
}

/* --- in the keeper --- */

struct supervisor {
    struct run *run;
    struct shared *shared;
    struct client *client;
    pid_t parent, command;
    int fds[2]; /* signals, the command's output */
    uint64_t renew_ms;
    uint64_t
        direct_signal_ms[_NSIG];  /* when each signal came last that the visible process did not pass on */
    uint64_t cleanup_deadline_ms; /* what was held is given back by then, if nobody waits for it */
    bool exited, childless;       /* the command has; nothing that it started is there */
};

/* In the child. What fails here is told by shared->ending.error, which the kernel keeps for us over a fork.
 */
static _Noreturn void exec_command(struct supervisor *supervisor, pid_t parent, int output)
{
    char **command = supervisor->run->args->command;
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (getppid() != parent) _exit(EXIT_LOST);
    if (supervisor->run->input >= 0) dup2(supervisor->run->input, STDIN_FILENO);
    if (output >= 0) dup2(output, STDOUT_FILENO);
    cli_export(supervisor->run->args); /* for coordd within it */
    signals_restore();
    /* This process may have been stopped, or the machine asleep, since it was granted. */
    if (boot_ms() >= atomic_load(&supervisor->shared->stop_ms)) {
        supervisor->shared->result.lost = true;
        _exit(EXIT_LOST);
    }
    execvp(command[0], command);
    supervisor->shared->result.error = errno;
    _exit(EXIT_NOT_FOUND);
}

static void start_command(struct supervisor *supervisor)
{
    int ends[2] = {-1, -1};
    pid_t self = getpid();
    if (supervisor->run->output && pipe2(ends, O_CLOEXEC)) abort();
    supervisor->command = fork();
    if (supervisor->command == 0) exec_command(supervisor, self, ends[1]);
    if (supervisor->command < 0) {
        supervisor->shared->result.error = errno;
        supervisor->exited = supervisor->childless = true;
    }
    if (ends[1] >= 0) close(ends[1]);
    if (ends[0] >= 0) fcntl(ends[0], F_SETFL, O_NONBLOCK);
    supervisor->fds[1] = ends[0];
}

/* More than is wanted is read, so that the command does not hang, and forgotten. */
static void read_output(struct supervisor *supervisor)
{
    char chunk[4096];
    ssize_t got;
    while (supervisor->fds[1] >= 0 && (got = read(supervisor->fds[1], chunk, sizeof chunk)) != 0) {
        if (got < 0 && errno == EINTR) continue;
        if (got < 0) return;
        size_t capacity = supervisor->run->output_max + 1 - supervisor->run->output->size;
        buffer_add(supervisor->run->output, chunk, (size_t)got < capacity ? (size_t)got : capacity);
    }
    if (supervisor->fds[1] >= 0) close(supervisor->fds[1]);
    supervisor->fds[1] = -1;
}

/* The visible process passes on what it gets. What came here, too, went to the whole group, and so to the
 * command. */
static void read_signals(struct supervisor *supervisor)
{
    struct signalfd_siginfo info;
    while (read(supervisor->fds[0], &info, sizeof info) == sizeof info) {
        int number = (int)info.ssi_signo;
        if (signals_is_termination(number)) supervisor->shared->result.signal = number;
        if (number == SIGCHLD || (pid_t)info.ssi_pid != supervisor->parent)
            supervisor->direct_signal_ms[number] = boot_ms();
        else if (!supervisor->exited &&
                 boot_ms() >= supervisor->direct_signal_ms[number] + DUPLICATE_SIGNAL_MS)
            kill(supervisor->command, number);
    }
}

static void reap(struct supervisor *supervisor)
{
    int status;
    pid_t id;
    while ((id = waitpid(-1, &status, WNOHANG)) > 0)
        if (id == supervisor->command) {
            supervisor->exited = true;
            supervisor->shared->result.status = status;
        }
    supervisor->childless = id < 0 && errno == ECHILD;
}

/* SIGTERM is due now, and SIGKILL soon. */
static void stop_soon(struct supervisor *supervisor)
{
    uint64_t kill_ms = boot_ms() + GRACE_MS;
    if (kill_ms < atomic_load(&supervisor->shared->kill_ms))
        atomic_store(&supervisor->shared->kill_ms, kill_ms);
    atomic_store(&supervisor->shared->stop_ms, 0);
}

/* What is left of a command that was not meant to leave anything; nothing is lost by it. */
static void stop_descendants(struct supervisor *supervisor)
{
    if (atomic_exchange(&supervisor->shared->stopping, true)) return;
    stop_soon(supervisor);
    tree_signal(getpid(), SIGTERM);
}

/* What a command leaves running that ended by itself is meant to go on. */
static bool is_finished(const struct supervisor *supervisor)
{
    return supervisor->exited && (supervisor->childless || !atomic_load(&supervisor->shared->stopping));
}

static int poll_hook(void *context)
{
    struct supervisor *supervisor = context;
    read_output(supervisor);
    reap(supervisor); /* first: of what the command has ended, the signal is there by now */
    read_signals(supervisor);
    const struct run_result *result = &supervisor->shared->result;
    bool ended_by_signal = supervisor->exited && (WIFSIGNALED(result->status) || result->signal);
    if (!supervisor->childless && (ended_by_signal || getppid() != supervisor->parent))
        stop_descendants(supervisor);
    return is_finished(supervisor) ? -1 : shared_enforce_deadlines(supervisor->shared, getpid());
}

/* While what was held is given back. */
static int cleanup_poll_hook(void *context)
{
    struct supervisor *supervisor = context;
    if (getppid() == supervisor->parent) supervisor->cleanup_deadline_ms = boot_ms() + CLIENT_RETRY_MS;
    return boot_ms() < supervisor->cleanup_deadline_ms ? 1000 : -1;
}

static void renew(struct supervisor *supervisor)
{
    struct run *run = supervisor->run;
    uint64_t now = boot_ms(), limit_ms = atomic_load(&supervisor->shared->stop_ms);
    if (run->outlives_lease) limit_ms = now + run->lease.ttl_ms;
    enum renewal renewal = run->renew(run, supervisor->client, limit_ms);
    supervisor->renew_ms =
        renewal == RENEWAL_OK ? client_lease_due_ms(&run->lease) : boot_ms() + run->lease.ttl_ms / 20;
    if (renewal == RENEWAL_OK && !atomic_load(&supervisor->shared->stopping))
        shared_set_deadlines(supervisor->shared, run);
    if (renewal == RENEWAL_LOST) stop_soon(supervisor);
}

void supervisor_main(struct run *run, struct shared *shared, pid_t parent)
{
    struct supervisor supervisor = {.run = run, .shared = shared, .parent = parent, .fds = {-1, -1}};
    char error[512];
    sigset_t signals;
    sigfillset(&signals); /* Ctrl-Z, too: what a stopped job holds is renewed */
    sigprocmask(SIG_BLOCK, &signals, NULL);
    prctl(PR_SET_NAME, "keeper"); /* killall -9 coordd leaves one to clean up */
    prctl(PR_SET_PDEATHSIG, SIGCHLD);
    prctl(PR_SET_CHILD_SUBREAPER, 1);
    supervisor.fds[0] = signalfd(-1, &signals, SFD_CLOEXEC | SFD_NONBLOCK);
    tree_exclude_existing();    /* nobody: all that will descend from this process belongs to the command */
    start_command(&supervisor); /* before there are connections that it could inherit */
    cli_hide(run->args, "keeper"); /* and so does pkill -9 -f 'coordd lock' */
    supervisor.client = client_open(&run->args->cluster, error, sizeof error);
    if (!supervisor.client) abort();
    supervisor.renew_ms = client_lease_due_ms(&run->lease);
    client_set_poll_hook(supervisor.client, supervisor.fds, poll_hook, &supervisor);
    while (poll_hook(&supervisor) >= 0)
        if (atomic_load(&shared->stopping) || boot_ms() < supervisor.renew_ms)
            client_pause(supervisor.client,
                         atomic_load(&shared->stopping) ? UINT64_MAX : supervisor.renew_ms);
        else
            renew(&supervisor);
    atomic_store(&shared->stop_ms, UINT64_MAX);
    atomic_store(&shared->kill_ms, UINT64_MAX);
    shared->ended = true;
    read_output(&supervisor);
    supervisor.cleanup_deadline_ms = boot_ms() + CLIENT_RETRY_MS;
    client_set_poll_hook(supervisor.client, NULL, cleanup_poll_hook, &supervisor);
    shared->result.release_failed = !run->finish(run, supervisor.client, &shared->result);
    client_close(supervisor.client);
    shared->finished = true;
    _exit(0);
}
