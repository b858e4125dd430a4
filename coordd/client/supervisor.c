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
    LOOK_MS = 20,     /* while the command is killed: for what it starts meanwhile */
    GRACE_MS = 10000, /* from SIGTERM to SIGKILL, if the lease lasts that long */
    SAME_MS = 500     /* a signal that comes to the keeper twice in that time is the same */
};

/* --- in both processes --- */

uint64_t run_limit_ms(const struct run *run)
{
    if (!run->limit_ms) return UINT64_MAX;
    return run->began_ms + run->limit_ms - least(run->limit_ms / 4, GRACE_MS * 3 / 2);
}

void shared_renewed(struct shared *shared, const struct run *run)
{
    uint64_t stop_ms = run_limit_ms(run), kill_ms = UINT64_MAX;
    if (run->limit_ms) kill_ms = run->began_ms + run->limit_ms - least(run->limit_ms / 10, GRACE_MS / 2);
    if (!run->unguarded) {
        stop_ms = least(stop_ms, client_lease_stop_ms(&run->lease));
        kill_ms = least(kill_ms, client_lease_kill_ms(&run->lease));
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

int shared_enforce(struct shared *shared, pid_t keeper)
{
    uint64_t now = boot_ms(), kill_ms = atomic_load(&shared->kill_ms),
             stop_ms = atomic_load(&shared->stop_ms);
    if (now >= kill_ms) {
        shared->ending.lost |= !atomic_exchange(&shared->stopping, true);
        tree_signal(keeper, SIGKILL);
        return LOOK_MS;
    }
    if (now >= stop_ms && !atomic_exchange(&shared->stopping, true)) {
        shared->ending.lost = true;
        tree_signal(keeper, SIGTERM);
    }
    uint64_t next = now >= stop_ms ? kill_ms : stop_ms;
    if (next != UINT64_MAX) wake_at(next);
    return next - now < 1000 ? (int)(next - now) : 1000;
}

/* --- in the keeper --- */

struct keeper {
    struct run *run;
    struct shared *shared;
    struct client *client;
    pid_t parent, command;
    int fds[2]; /* signals, the command's output */
    uint64_t renew_ms;
    uint64_t heard_ms[_NSIG]; /* when each signal came last that the visible process did not pass on */
    uint64_t patience_ms;     /* what was held is given back by then, if nobody waits for it */
    bool exited, alone;       /* the command has; nothing that it started is there */
};

/* In the child. What fails here is told by shared->ending.error, which the kernel keeps for us over a fork.
 */
static _Noreturn void become_command(struct keeper *keeper, pid_t parent, int output)
{
    char **command = keeper->run->line->command;
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (getppid() != parent) _exit(EXIT_LOST);
    if (keeper->run->input >= 0) dup2(keeper->run->input, STDIN_FILENO);
    if (output >= 0) dup2(output, STDOUT_FILENO);
    cli_export(keeper->run->line); /* for coordd within it */
    signals_restore();
    /* This process may have been stopped, or the machine asleep, since it was granted. */
    if (boot_ms() >= atomic_load(&keeper->shared->stop_ms)) {
        keeper->shared->ending.lost = true;
        _exit(EXIT_LOST);
    }
    execvp(command[0], command);
    keeper->shared->ending.error = errno;
    _exit(EXIT_NOT_FOUND);
}

static void start_command(struct keeper *keeper)
{
    int ends[2] = {-1, -1};
    pid_t self = getpid();
    if (keeper->run->output && pipe2(ends, O_CLOEXEC)) abort();
    keeper->command = fork();
    if (keeper->command == 0) become_command(keeper, self, ends[1]);
    if (keeper->command < 0) {
        keeper->shared->ending.error = errno;
        keeper->exited = keeper->alone = true;
    }
    if (ends[1] >= 0) close(ends[1]);
    if (ends[0] >= 0) fcntl(ends[0], F_SETFL, O_NONBLOCK);
    keeper->fds[1] = ends[0];
}

/* More than is wanted is read, so that the command does not hang, and forgotten. */
static void read_output(struct keeper *keeper)
{
    char piece[4096];
    ssize_t got;
    while (keeper->fds[1] >= 0 && (got = read(keeper->fds[1], piece, sizeof piece)) != 0) {
        if (got < 0 && errno == EINTR) continue;
        if (got < 0) return;
        size_t room = keeper->run->output_max + 1 - keeper->run->output->size;
        buffer_add(keeper->run->output, piece, (size_t)got < room ? (size_t)got : room);
    }
    if (keeper->fds[1] >= 0) close(keeper->fds[1]);
    keeper->fds[1] = -1;
}

/* The visible process passes on what it gets. What came here, too, went to the whole group, and so to the
 * command. */
static void read_signals(struct keeper *keeper)
{
    struct signalfd_siginfo info;
    while (read(keeper->fds[0], &info, sizeof info) == sizeof info) {
        int number = (int)info.ssi_signo;
        if (signals_is_end(number)) keeper->shared->ending.signal = number;
        if (number == SIGCHLD || (pid_t)info.ssi_pid != keeper->parent)
            keeper->heard_ms[number] = boot_ms();
        else if (!keeper->exited && boot_ms() >= keeper->heard_ms[number] + SAME_MS)
            kill(keeper->command, number);
    }
}

static void reap(struct keeper *keeper)
{
    int status;
    pid_t id;
    while ((id = waitpid(-1, &status, WNOHANG)) > 0)
        if (id == keeper->command) {
            keeper->exited = true;
            keeper->shared->ending.status = status;
        }
    keeper->alone = id < 0 && errno == ECHILD;
}

/* SIGTERM is due now, and SIGKILL soon. */
static void stop_soon(struct keeper *keeper)
{
    uint64_t kill_ms = boot_ms() + GRACE_MS;
    if (kill_ms < atomic_load(&keeper->shared->kill_ms)) atomic_store(&keeper->shared->kill_ms, kill_ms);
    atomic_store(&keeper->shared->stop_ms, 0);
}

/* What is left of a command that was not meant to leave anything; nothing is lost by it. */
static void stop_rest(struct keeper *keeper)
{
    if (atomic_exchange(&keeper->shared->stopping, true)) return;
    stop_soon(keeper);
    tree_signal(getpid(), SIGTERM);
}

/* What a command leaves running that ended by itself is meant to go on. */
static bool is_over(const struct keeper *keeper)
{
    return keeper->exited && (keeper->alone || !atomic_load(&keeper->shared->stopping));
}

static int attend(void *context)
{
    struct keeper *keeper = context;
    read_output(keeper);
    reap(keeper); /* first: of what the command has ended, the signal is there by now */
    read_signals(keeper);
    const struct ending *ending = &keeper->shared->ending;
    bool ended_by_signal = keeper->exited && (WIFSIGNALED(ending->status) || ending->signal);
    if (!keeper->alone && (ended_by_signal || getppid() != keeper->parent)) stop_rest(keeper);
    return is_over(keeper) ? -1 : shared_enforce(keeper->shared, getpid());
}

/* While what was held is given back. */
static int attend_end(void *context)
{
    struct keeper *keeper = context;
    if (getppid() == keeper->parent) keeper->patience_ms = boot_ms() + CLIENT_PATIENCE_MS;
    return boot_ms() < keeper->patience_ms ? 1000 : -1;
}

static void renew(struct keeper *keeper)
{
    struct run *run = keeper->run;
    uint64_t now = boot_ms(), limit_ms = atomic_load(&keeper->shared->stop_ms);
    if (run->unguarded) limit_ms = now + run->lease.ttl_ms;
    enum renewal renewal = run->renew(run, keeper->client, limit_ms);
    keeper->renew_ms =
        renewal == RENEWED ? client_lease_due_ms(&run->lease) : boot_ms() + run->lease.ttl_ms / 20;
    if (renewal == RENEWED && !atomic_load(&keeper->shared->stopping)) shared_renewed(keeper->shared, run);
    if (renewal == GONE) stop_soon(keeper);
}

void supervisor_main(struct run *run, struct shared *shared, pid_t parent)
{
    struct keeper keeper = {.run = run, .shared = shared, .parent = parent, .fds = {-1, -1}};
    char error[512];
    sigset_t signals;
    sigfillset(&signals); /* Ctrl-Z, too: what a stopped job holds is renewed */
    sigprocmask(SIG_BLOCK, &signals, NULL);
    prctl(PR_SET_NAME, "keeper"); /* killall -9 coordd leaves one to clean up */
    prctl(PR_SET_PDEATHSIG, SIGCHLD);
    prctl(PR_SET_CHILD_SUBREAPER, 1);
    keeper.fds[0] = signalfd(-1, &signals, SFD_CLOEXEC | SFD_NONBLOCK);
    tree_spare();           /* nobody: all that will descend from this process belongs to the command */
    start_command(&keeper); /* before there are connections that it could inherit */
    cli_hide(run->line, "keeper"); /* and so does pkill -9 -f 'coordd lock' */
    keeper.client = client_open(&run->line->cluster, error, sizeof error);
    if (!keeper.client) abort();
    keeper.renew_ms = client_lease_due_ms(&run->lease);
    client_attend(keeper.client, keeper.fds, attend, &keeper);
    while (attend(&keeper) >= 0)
        if (atomic_load(&shared->stopping) || boot_ms() < keeper.renew_ms)
            client_pause(keeper.client, atomic_load(&shared->stopping) ? UINT64_MAX : keeper.renew_ms);
        else
            renew(&keeper);
    atomic_store(&shared->stop_ms, UINT64_MAX);
    atomic_store(&shared->kill_ms, UINT64_MAX);
    shared->ended = true;
    read_output(&keeper);
    keeper.patience_ms = boot_ms() + CLIENT_PATIENCE_MS;
    client_attend(keeper.client, NULL, attend_end, &keeper);
    shared->ending.kept = !run->finish(run, keeper.client, &shared->ending);
    client_close(keeper.client);
    shared->finished = true;
    _exit(0);
}
