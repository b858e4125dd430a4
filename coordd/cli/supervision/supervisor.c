#include "coordd/cli/supervision/supervisor.h"

#include "base/units.h"
#include "coordd/cli/signals.h"
#include "coordd/cli/supervision/descriptors.h"
#include "coordd/cli/supervision/output.h"
#include "coordd/cli/supervision/tree.h"
#include "coordd/cli/supervision/workload.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

enum {
    OFFER_MS = 3000, /* how long the main process has to take the next grant */
    IDLE_POLL_MS = 60000,
    LEFTOVERS_MS = 500,     /* time for processes that end by themselves after the command, such as tee */
    SECOND_CHECK_MS = 1000, /* the pause after the first health check that a member passes */
    FAILED_CHECKS_MAX = 2,  /* a holder gives up after this many failed health checks in a row */
    FAILED_FIRST_CHECKS_MAX =
        3,                    /* the same if none has passed yet, so that the command has one TTL to start */
    DUPLICATE_SIGNAL_MS = 500 /* a signal that arrives twice within this time counts as one */
};

struct supervisor {
    struct run *run;
    struct shared *shared;
    struct client *client;
    bool left_cluster;
    pid_t parent;
    struct workload work;
    int fds[2]; /* the signalfd, and the pipe from the command's standard output */
    uint64_t started_ms, renew_ms;
    uint64_t check_ms;     /* when the last health check began, or the command if there was none */
    uint64_t grace_end_ms; /* when the SIGTERM that is being held back is delivered; 0: there is none */
    uint64_t drain_end_ms; /* the same for run->drain_ms */
    /* When the processes that the command has left running get SIGTERM; 0: they may continue, or the command runs. */
    uint64_t leftovers_end_ms;
    bool pausing, woken; /* pause_until is running; something has happened that ends the pause */
    /* When each signal last arrived from a sender other than the main process. */
    uint64_t direct_signal_ms[_NSIG];
    uint64_t cleanup_deadline_ms;        /* when to abandon the release if the main process has exited */
    bool voluntary;                      /* the command is being stopped while its grant is still renewed */
    bool signalled;                      /* a termination signal has reached this process */
    struct signalfd_siginfo idle_signal; /* a termination signal that has arrived between two runs */
    bool childless;                      /* no descendant remains */
};

static bool is_stopping(const struct supervisor *supervisor)
{
    return atomic_load(&supervisor->shared->phase) == PHASE_STOPPING;
}

static void kill_by(struct shared *shared, uint64_t kill_ms)
{
    if (kill_ms < atomic_load(&shared->kill_ms)) atomic_store(&shared->kill_ms, kill_ms);
}

/* A second cause for a voluntary stop does not extend the first. */
static void begin_grace(struct supervisor *supervisor)
{
    uint64_t grace_ms = supervisor->run->stop_grace_ms, now = boot_ms();
    uint64_t end_ms = now + lesser(grace_ms ? grace_ms : STOP_GRACE_MS, UINT64_MAX - now);
    if (atomic_load(&supervisor->shared->stop_end_ms)) return;
    atomic_store(&supervisor->shared->stop_end_ms, end_ms);
    kill_by(supervisor->shared, end_ms);
}

/* A signal that the main process has not forwarded has probably reached the command or the program too. */
static void note_termination(struct supervisor *supervisor, int number, bool forwarded)
{
    supervisor->signalled = true;
    supervisor->shared->result.signal = number;
    if (!forwarded) supervisor->shared->result.interrupted = true;
}

/* SIGHUP does not count as a shutdown, because many servers reload their configuration on it. */
static void begin_shutdown(struct supervisor *supervisor, int number)
{
    if (number == SIGHUP || number == SIGALRM || supervisor->run->shutting_down) return;
    supervisor->run->shutting_down = supervisor->woken = true;
    if (supervisor->run->outlives_lease) supervisor->renew_ms = 0;
    if (supervisor->run->stop_grace_ms) begin_grace(supervisor);
}

static void signal_work(struct supervisor *supervisor, int number)
{
    if (!supervisor->work.exited && signals_is_termination(number))
        supervisor->shared->result.interrupted = true;
    supervisor->work.kind->signal(&supervisor->work, number);
}

static void hold_back_sigterm(struct supervisor *supervisor)
{
    const struct run *run = supervisor->run;
    if (supervisor->grace_end_ms) return;
    supervisor->grace_end_ms = boot_ms() + run->grace_ms;
    if (!supervisor->work.exited && !supervisor->shared->result.interrupted)
        cli_message(run->args, "waiting up to %s for the task to finish; a second signal interrupts it",
                    units_duration(run->grace_ms).text);
}

/* Delivers to the command a signal that the main process forwards. If the supervisor has just received
 * the same signal directly, it went to the whole process group, so the command already has it. */
static void handle_signal(struct supervisor *supervisor, int number, bool forwarded)
{
    if (!forwarded) supervisor->direct_signal_ms[number] = boot_ms();
    bool duplicate =
        supervisor->work.command && boot_ms() < supervisor->direct_signal_ms[number] + DUPLICATE_SIGNAL_MS;
    bool deliver = !supervisor->work.exited && !duplicate;
    if (number == SIGTERM && deliver && supervisor->run->drain_ms && !supervisor->run->shutting_down)
        supervisor->drain_end_ms = boot_ms() + supervisor->run->drain_ms;
    if (number == SIGTERM && supervisor->drain_end_ms) deliver = false;
    if (signals_is_termination(number)) {
        note_termination(supervisor, number, forwarded);
        begin_shutdown(supervisor, number);
    }
    /* A program that has survived the signal to its process group also keeps its grace period. */
    if (number == SIGTERM && supervisor->run->grace_ms)
        hold_back_sigterm(supervisor);
    else if (deliver)
        signal_work(supervisor, number);
}

/* Returns true if SIGCHLD was among the signals. */
static bool read_signals(struct supervisor *supervisor)
{
    struct signalfd_siginfo info;
    bool child_changed = false;
    while (read(supervisor->fds[0], &info, sizeof info) == sizeof info)
        if (info.ssi_signo == SIGCHLD)
            child_changed = true;
        else
            handle_signal(supervisor, (int)info.ssi_signo, (pid_t)info.ssi_pid == supervisor->parent);
    return child_changed;
}

static void reap(struct supervisor *supervisor)
{
    int status;
    pid_t id;
    while ((id = waitpid(-1, &status, WNOHANG)) > 0)
        if (id == supervisor->work.command) {
            supervisor->work.exited = true;
            if (supervisor->run->stops_leftovers) supervisor->leftovers_end_ms = boot_ms() + LEFTOVERS_MS;
            supervisor->shared->result.status = status;
        } else if (id == supervisor->run->check.process) {
            health_check_exited(&supervisor->run->check, status);
        }
    supervisor->childless = id < 0 && errno == ECHILD;
}

/* Ends the renewals, and makes SIGTERM due immediately and SIGKILL after STOP_GRACE_MS at the latest. */
static void stop_soon(struct supervisor *supervisor)
{
    supervisor->voluntary = false;
    atomic_store(&supervisor->shared->stop_ms, 0);
    kill_by(supervisor->shared, boot_ms() + STOP_GRACE_MS);
}

/* Makes SIGTERM due immediately. Each renewal postpones SIGKILL, up to the end of the grace period. */
static void stop_voluntarily(struct supervisor *supervisor)
{
    supervisor->voluntary = true;
    atomic_store(&supervisor->shared->stop_ms, 0);
    begin_grace(supervisor);
}

/* Stops the remaining processes after the command has ended or the main process died. This does not
 * count as a lost grant. */
static void stop_descendants(struct supervisor *supervisor)
{
    if (!shared_begin_stop(supervisor->shared)) return;
    if (!supervisor->work.exited) supervisor->shared->result.interrupted = true;
    if (supervisor->shared->result.rejected || getppid() != supervisor->parent)
        stop_soon(supervisor);
    else
        stop_voluntarily(supervisor);
    tree_signal(getpid(), SIGTERM);
}

/* Returns true when the run has finished. If the command is being stopped, or with run->stops_leftovers,
 * all its descendants must have exited too. */
static bool is_finished(const struct supervisor *supervisor)
{
    bool awaits_descendants = supervisor->leftovers_end_ms || is_stopping(supervisor);
    return supervisor->work.exited && (supervisor->childless || !awaits_descendants);
}

/* Stops the processes that the command has left running when that is due. Returns the time of the next call. */
static uint64_t end_leftovers(struct supervisor *supervisor)
{
    if (!supervisor->leftovers_end_ms || supervisor->childless || is_stopping(supervisor)) return UINT64_MAX;
    if (boot_ms() < supervisor->leftovers_end_ms) return supervisor->leftovers_end_ms;
    stop_descendants(supervisor);
    cli_message(supervisor->run->args,
                "stopping the processes that the command has left running, because they would outlive the "
                "grant; run them in the foreground, or wait for them");
    return UINT64_MAX;
}

/* Delivers a delayed SIGTERM when it is due. Returns the time of the next call. */
static uint64_t end_drain(struct supervisor *supervisor)
{
    if (boot_ms() < supervisor->drain_end_ms) return supervisor->drain_end_ms;
    if (supervisor->drain_end_ms) signal_work(supervisor, SIGTERM);
    supervisor->drain_end_ms = 0;
    return UINT64_MAX;
}

/* Interrupts the work when the grace period ends. A program cannot be killed, so it keeps its grant until it
 * answers. Returns the time of the next call. */
static uint64_t end_grace(struct supervisor *supervisor)
{
    if (!supervisor->grace_end_ms || supervisor->work.exited) return UINT64_MAX;
    if (boot_ms() < supervisor->grace_end_ms && atomic_load(&supervisor->shared->terminations) < 2)
        return supervisor->grace_end_ms;
    if (supervisor->work.kind->stops_itself)
        signal_work(supervisor, SIGTERM);
    else
        stop_descendants(supervisor);
    return UINT64_MAX;
}

static void follow_work(struct supervisor *supervisor)
{
    struct workload *work = &supervisor->work;
    struct run_result *result = &supervisor->shared->result;
    if (!work->exited && getppid() != supervisor->parent) result->main_killed = true;
    work->kind->follow(work);
    if (!work->exited && result->malformed && !is_stopping(supervisor)) stop_voluntarily(supervisor);
}

/* A renewal ends the grant of a cluster that the client has left, because the new cluster rejects it. */
static void notice_new_cluster(struct supervisor *supervisor)
{
    bool left = client_has_left_cluster(supervisor->client);
    if (left && !supervisor->left_cluster) {
        supervisor->renew_ms = 0;
        supervisor->woken = true;
    }
    supervisor->left_cluster = left;
}

static int poll_hook(void *context)
{
    struct supervisor *supervisor = context;
    struct health_check *check = &supervisor->run->check;
    bool was_checking = check->process;
    output_read(&supervisor->fds[1], 0, run_capture, supervisor->run);
    /* Reap first: if a signal to the process group ended the command, that signal is pending here by now.
     * Reap again after each SIGCHLD, because the command may have exited in between. */
    do reap(supervisor);
    while (read_signals(supervisor));
    uint64_t wake_ms = lesser(end_drain(supervisor), health_check_enforce_timeout(check));
    follow_work(supervisor);
    if (supervisor->work.exited || supervisor->run->shutting_down || is_stopping(supervisor))
        health_check_cancel(check);
    notice_new_cluster(supervisor);
    supervisor->woken |= was_checking && !check->process;
    struct run_result *result = &supervisor->shared->result;
    uint64_t now = boot_ms();
    bool ended_by_signal = supervisor->work.exited && (WIFSIGNALED(result->status) || result->interrupted);
    bool has_work = !supervisor->childless || supervisor->work.kind->stops_itself;
    if (has_work && (ended_by_signal || getppid() != supervisor->parent)) stop_descendants(supervisor);
    wake_ms = lesser(wake_ms, end_grace(supervisor));
    wake_ms = lesser(wake_ms, end_leftovers(supervisor));
    if (is_finished(supervisor) || (supervisor->pausing && supervisor->woken)) return -1;
    int next_ms = shared_enforce_deadlines(supervisor->shared, getpid());
    return (int)lesser((uint64_t)next_ms, larger(wake_ms, now) - now);
}

/* Returns early when the run has finished, when a shutdown begins, or when the health check exits. */
static void pause_until(struct supervisor *supervisor, uint64_t until_ms)
{
    supervisor->pausing = true;
    supervisor->woken = false;
    client_pause(supervisor->client, until_ms);
    supervisor->pausing = false;
}

/* Returns false if no check is due. In a sandbox, checks keep their usual interval, unlike the renewals. */
static bool start_health_check(struct supervisor *supervisor)
{
    struct run *run = supervisor->run;
    uint64_t interval_ms = client_lease_interval_ms(&run->lease);
    if (supervisor->work.exited || run->shutting_down || is_stopping(supervisor)) return false;
    if (run->lease.in_sandbox && boot_ms() < supervisor->check_ms + interval_ms) return false;
    supervisor->check_ms = boot_ms();
    health_check_start(&run->check, run->args, interval_ms / 2);
    return true;
}

static bool is_unhealthy_holder(const struct supervisor *supervisor)
{
    const struct run *run = supervisor->run;
    if (!run->check.has_passed && run->check.checked_ms < supervisor->started_ms + run->check.start_period_ms)
        return false;
    return !run->outlives_lease && !run->shutting_down && !is_stopping(supervisor) &&
           run->check.failures >= (run->check.has_passed ? FAILED_CHECKS_MAX : FAILED_FIRST_CHECKS_MAX);
}

/* The grant remains valid while the command stops, and the `finish` callback then releases it. */
static void give_up_grant(struct supervisor *supervisor)
{
    struct run_result *result = &supervisor->shared->result;
    const struct health_check *check = &supervisor->run->check;
    snprintf(result->failure, sizeof result->failure, "the health check failed %u times in a row: %s",
             check->failures, check->failure);
    result->rejected = true;
    stop_voluntarily(supervisor);
}

/* The poll hook while the grant is released. It cancels the release CLIENT_RETRY_MS after the main process
 * has exited. */
static int cleanup_poll_hook(void *context)
{
    struct supervisor *supervisor = context;
    if (getppid() == supervisor->parent) supervisor->cleanup_deadline_ms = boot_ms() + CLIENT_RETRY_MS;
    return boot_ms() < supervisor->cleanup_deadline_ms ? 1000 : -1;
}

static void apply_renewal(struct supervisor *supervisor, enum renewal_result renewal)
{
    struct run *run = supervisor->run;
    struct shared *shared = supervisor->shared;
    bool stopping = is_stopping(supervisor), renewed = renewal == RENEWAL_OK || renewal == RENEWAL_YIELD;
    supervisor->renew_ms = renewed ? client_lease_due_ms(&run->lease) : boot_ms() + run->lease.ttl_ms / 20;
    if (!supervisor->voluntary || renewal == RENEWAL_LOST) { /* otherwise the stop keeps its cause */
        snprintf(shared->result.failure, sizeof shared->result.failure, "%s", run->lease.failure);
        shared->result.rejected = renewal == RENEWAL_LOST || renewal == RENEWAL_YIELD;
    }
    if (renewed && (!stopping || (supervisor->voluntary && !shared->result.killed)))
        shared_set_deadlines(shared, run);
    /* A program cannot be killed, so by default it keeps its term for as long as it needs to yield. */
    if (renewal == RENEWAL_YIELD && supervisor->work.kind->stops_itself && !run->stop_grace_ms &&
        !run->check.enabled && !stopping)
        atomic_store(&shared->stop_end_ms, UINT64_MAX);
    if (renewal == RENEWAL_YIELD && !stopping) stop_voluntarily(supervisor);
    if (renewal == RENEWAL_LOST) stop_soon(supervisor);
}

static void renew_grant(struct supervisor *supervisor)
{
    struct shared *shared = supervisor->shared;
    uint64_t limit_ms = atomic_load(supervisor->voluntary ? &shared->kill_ms : &shared->stop_ms);
    enum renewal_result renewal = supervisor->run->renew(supervisor->run, supervisor->client, limit_ms);
    apply_renewal(supervisor, renewal);
    if (renewal == RENEWAL_OK) start_health_check(supervisor);
}

/* A heartbeat reports the result of the health check, so it waits for the check for as long as it is still in time.
 * The frequent heartbeats in a sandbox do not wait. */
static void send_heartbeat(struct supervisor *supervisor)
{
    struct run *run = supervisor->run;
    bool had_passed = run->check.has_passed;
    if (start_health_check(supervisor) && run->check.process && !run->lease.in_sandbox) {
        pause_until(supervisor, boot_ms() + client_lease_interval_ms(&run->lease) / 2);
        poll_hook(supervisor); /* the check may just have timed out */
    }
    if (is_finished(supervisor)) return;
    bool was_shutting_down = run->shutting_down;
    apply_renewal(supervisor, run->renew(run, supervisor->client, boot_ms() + run->lease.ttl_ms));
    /* A service that has just started needs a second result to become healthy, and to keep inherited shards. */
    if (run->check.has_passed && !had_passed)
        supervisor->renew_ms = lesser(supervisor->renew_ms, boot_ms() + SECOND_CHECK_MS);
    if (run->shutting_down != was_shutting_down) supervisor->renew_ms = 0;
}

/* An involuntary stop ends the renewals, except that a member that shuts down must still drain. */
static uint64_t next_renewal_ms(const struct supervisor *supervisor)
{
    const struct run *run = supervisor->run;
    bool drains = run->outlives_lease && run->shutting_down && !supervisor->shared->result.rejected;
    bool renews = drains || (supervisor->voluntary && !supervisor->shared->result.killed);
    return is_stopping(supervisor) && !renews ? UINT64_MAX : supervisor->renew_ms;
}

/* The grant is no longer renewed, so the wait ends by `stop_ms`, which leaves time to report the result. */
static void await_end_of_output(struct supervisor *supervisor, uint64_t stop_ms)
{
    output_read(&supervisor->fds[1], lesser(boot_ms() + OUTPUT_END_MS, stop_ms), run_capture,
                supervisor->run);
    if (supervisor->fds[1] >= 0)
        cli_message(
            supervisor->run->args,
            "warning: a background process keeps the command's standard output open, so the result may be "
            "incomplete; wait for that process, or redirect its output");
}

/* The command may have exited because of a signal that has so far reached only it and the main process. If the
 * sender signals each process in turn, its signal arrives here before the forwarded one. */
static void await_late_signal(struct supervisor *supervisor)
{
    struct signalfd_siginfo info;
    bool under_way;
    do {
        while (read(supervisor->fds[0], &info, sizeof info) == sizeof info)
            if (signals_is_termination((int)info.ssi_signo))
                note_termination(supervisor, (int)info.ssi_signo, (pid_t)info.ssi_pid == supervisor->parent);
        under_way = atomic_load(&supervisor->shared->terminations) && !supervisor->signalled;
    } while (under_way &&
             poll(&(struct pollfd){.fd = supervisor->fds[0], .events = POLLIN}, 1, DUPLICATE_SIGNAL_MS) > 0);
}

/* A command does not start after a termination signal, because it would not receive one that went to the whole job. */
static void begin_run(struct supervisor *supervisor)
{
    struct run *run = supervisor->run;
    struct shared *shared = supervisor->shared;
    struct signalfd_siginfo early = supervisor->idle_signal;
    *supervisor =
        (struct supervisor){.run = run,
                            .shared = shared,
                            .client = supervisor->client,
                            .parent = supervisor->parent,
                            .work = {.kind = workload_kind_of(run->args), .run = run, .shared = shared},
                            .fds = {supervisor->fds[0], -1}};
    if (run->series) {
        shared_read_mail(shared, &run->series->message);
        run->series->offer.size = 0;
        run->series->begin(run, buffer_slice(&run->series->message));
    }
    if (early.ssi_signo && !supervisor->work.kind->stops_itself)
        supervisor->work.exited = shared->result.interrupted = true;
    else
        supervisor->fds[1] = supervisor->work.kind->start(&supervisor->work);
    if (early.ssi_signo)
        handle_signal(supervisor, (int)early.ssi_signo, (pid_t)early.ssi_pid == supervisor->parent);
}

static void supervise(struct supervisor *supervisor)
{
    struct shared *shared = supervisor->shared;
    supervisor->started_ms = supervisor->check_ms = boot_ms();
    supervisor->renew_ms = client_lease_due_ms(&supervisor->run->lease);
    client_set_poll_hook(supervisor->client, supervisor->fds, poll_hook, supervisor);
    while (poll_hook(supervisor) >= 0)
        if (is_unhealthy_holder(supervisor))
            give_up_grant(supervisor);
        else if (boot_ms() < next_renewal_ms(supervisor))
            pause_until(supervisor, next_renewal_ms(supervisor));
        else if (supervisor->run->outlives_lease)
            send_heartbeat(supervisor);
        else
            renew_grant(supervisor);
    uint64_t stop_ms = atomic_exchange(&shared->stop_ms, UINT64_MAX);
    atomic_store(&shared->kill_ms, UINT64_MAX);
    await_end_of_output(supervisor, stop_ms);
    await_late_signal(supervisor);
}

static void begin_cleanup(struct supervisor *supervisor)
{
    supervisor->cleanup_deadline_ms = boot_ms() + CLIENT_RETRY_MS;
    client_set_poll_hook(supervisor->client, NULL, cleanup_poll_hook, supervisor);
}

/* --- between the runs of a series --- */

static bool is_dismissed(const struct supervisor *supervisor)
{
    return getppid() != supervisor->parent || atomic_load(&supervisor->shared->dismissed);
}

/* Processes that a command has left running would be stopped together with a later command. They move to the main
 * process when this one exits. */
static bool can_stay(const struct supervisor *supervisor)
{
    const struct run_result *result = &supervisor->shared->result;
    return supervisor->run->series && supervisor->childless && !is_dismissed(supervisor) && !result->signal &&
           !result->release_failed && !client_has_left_cluster(supervisor->client);
}

static void finish_run(struct supervisor *supervisor)
{
    struct run *run = supervisor->run;
    struct shared *shared = supervisor->shared;
    atomic_store(&shared->phase, PHASE_REPORTING);
    if (run->series) run->series->may_acquire = can_stay(supervisor);
    begin_cleanup(supervisor);
    shared->result.release_failed = !shared_finish(shared, run, supervisor->client);
    shared->result.has_offer = run->series && run->series->offer.size;
}

static void release_offer(struct supervisor *supervisor)
{
    begin_cleanup(supervisor);
    supervisor->run->series->release_offer(supervisor->run, supervisor->client);
}

/* Signals that do not terminate are meant for a command, and are dropped while none is running. */
static void read_idle_signals(struct supervisor *supervisor)
{
    struct signalfd_siginfo info;
    while (read(supervisor->fds[0], &info, sizeof info) == sizeof info)
        if (signals_is_termination((int)info.ssi_signo) && !supervisor->idle_signal.ssi_signo)
            supervisor->idle_signal = info;
}

static int idle_poll_hook(void *context)
{
    struct supervisor *supervisor = context;
    read_idle_signals(supervisor);
    if (!is_dismissed(supervisor) && atomic_load(&supervisor->shared->phase) == PHASE_IDLE)
        return IDLE_POLL_MS;
    read_idle_signals(supervisor); /* One may have arrived just before the run began. */
    return -1;
}

static void idle_until(struct supervisor *supervisor, uint64_t until_ms)
{
    client_set_poll_hook(supervisor->client, supervisor->fds, idle_poll_hook, supervisor);
    client_pause(supervisor->client, until_ms);
}

/* Returns false if there is no further run. The main process resets `shared` for that run after PHASE_IDLE. */
static bool await_next_run(struct supervisor *supervisor)
{
    struct shared *shared = supervisor->shared;
    bool has_offer = shared->result.has_offer;
    if (!can_stay(supervisor)) {
        if (has_offer) release_offer(supervisor);
        return false;
    }
    if (supervisor->fds[1] >= 0) close(supervisor->fds[1]);
    supervisor->fds[1] = -1;
    if (has_offer) shared_write_mail(shared, buffer_slice(&supervisor->run->series->offer));
    atomic_store(&shared->offers, has_offer);
    atomic_store(&shared->phase, PHASE_IDLE);
    kill(supervisor->parent, SIGCHLD);
    if (has_offer) idle_until(supervisor, boot_ms() + lesser(supervisor->run->lease.ttl_ms / 4, OFFER_MS));
    if (atomic_exchange(&shared->offers, false)) release_offer(supervisor);
    idle_until(supervisor, UINT64_MAX);
    return atomic_load(&shared->phase) != PHASE_IDLE;
}

void supervisor_main(struct run *run, struct shared *shared, pid_t parent)
{
    struct supervisor supervisor = {.run = run, .shared = shared, .parent = parent};
    char error[512];
    sigset_t signals;
    sigfillset(&signals); /* includes Ctrl-Z, so that the lease of a suspended job is still renewed */
    sigprocmask(SIG_BLOCK, &signals, NULL);
    prctl(PR_SET_NAME, "keeper"); /* killall -9 coordd then misses this process, which cleans up */
    prctl(PR_SET_PDEATHSIG, SIGCHLD);
    prctl(PR_SET_CHILD_SUBREAPER, 1);
    supervisor.fds[0] = signalfd(-1, &signals, SFD_CLOEXEC | SFD_NONBLOCK);
    /* clears the inherited list, since every future descendant belongs to the command */
    tree_exclude_existing();
    if (run->args->pipe) pipe_detach(); /* The program must notice when the main process dies. */
    if (run->series) descriptors_note_inherited();
    begin_run(&supervisor);        /* before any connection exists that the command could inherit */
    cli_hide(run->args, "keeper"); /* pkill -9 -f 'coordd lock' then misses this process too */
    supervisor.client = client_open(&run->args->cluster, error, sizeof error);
    if (!supervisor.client) abort();
    client_hold(supervisor.client);
    for (;; begin_run(&supervisor)) {
        supervise(&supervisor);
        finish_run(&supervisor);
        if (!await_next_run(&supervisor)) break;
    }
    client_close(supervisor.client);
    atomic_store(&shared->phase, PHASE_FINISHED);
    _exit(0);
}
