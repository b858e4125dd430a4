#include "coordd/cli/supervision/run.h"

#include "coordd/cli/supervision/supervisor.h"
#include "coordd/cli/signals.h"
#include "coordd/cli/supervision/tree.h"

#include <errno.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

enum {
    STUCK_MS = 1000,
    /* How long a termination signal waits for a release in progress. In a container, the supervisor is
     * killed as soon as the main process exits. */
    RELEASE_WAIT_MS = 3000,
    /* Forwarding is delayed so that a sender that signals each process in turn reaches the supervisor
     * first. The supervisor then recognizes the forwarded signal as a duplicate. */
    FORWARD_DELAY_MS = 50
};

/* A terminal signals the whole job, except that it sends a hangup only to the session leader. */
static bool went_to_whole_job(const siginfo_t *info)
{
    int number = info->si_signo;
    if (info->si_code <= 0) return false; /* sent by a process */
    return number == SIGINT || number == SIGQUIT || number == SIGWINCH ||
           (number == SIGHUP && getsid(0) != getpid());
}

/* Forwards a signal to the supervisor, unless the command already has it. */
static void forward_signal(const siginfo_t *info, pid_t supervisor, struct shared *shared)
{
    if (signals_is_termination(info->si_signo)) {
        shared->result.signal = info->si_signo;
        atomic_fetch_add(&shared->terminations, 1);
    }
    if (went_to_whole_job(info)) return;
    usleep(FORWARD_DELAY_MS * 1000);
    kill(supervisor, info->si_signo);
}

/* Reaps all children that have exited. Returns true if the supervisor was among them. */
static bool reap(pid_t supervisor)
{
    pid_t id;
    bool ended = false;
    while ((id = waitpid(-1, NULL, WNOHANG)) > 0) ended |= id == supervisor;
    return ended;
}

static void kill_descendants(void)
{
    while (tree_signal(getpid(), SIGKILL)) {
        usleep(10000);
        reap(0);
    }
}

static bool has_ended(const struct shared *shared)
{
    return atomic_load(&shared->phase) >= PHASE_REPORTING;
}

/* Returns true if the supervisor should have reaped the command by now, which means that the supervisor
 * hangs or has been suspended. */
static bool is_stuck(const struct shared *shared)
{
    uint64_t kill_ms = atomic_load(&shared->kill_ms);
    return !has_ended(shared) && kill_ms != UINT64_MAX && boot_ms() >= kill_ms + STUCK_MS;
}

/* If a release takes longer than RELEASE_WAIT_MS, the supervisor finishes it on its own. */
static void dismiss(pid_t supervisor, struct shared *shared)
{
    atomic_store(&shared->dismissed, true);
    kill(supervisor, SIGCHLD);
    for (uint64_t end_ms = boot_ms() + RELEASE_WAIT_MS; !reap(supervisor) && boot_ms() < end_ms;)
        usleep(10000);
}

static _Noreturn void exit_after_release(pid_t supervisor, struct shared *shared, int number)
{
    dismiss(supervisor, shared);
    signals_exit(number);
}

/* The supervisor enters PHASE_STOPPING before it removes the deadlines, so they are read first. */
static uint64_t work_until_ms(struct shared *shared)
{
    uint64_t stop_ms = atomic_load(&shared->stop_ms);
    if (atomic_load(&shared->phase) != PHASE_WORKING || atomic_load(&shared->signal_due)) return 0;
    return stop_ms;
}

/* This process may have been stopped, or the machine suspended, since the grant was received. */
static void lend_grant(const struct run *run, struct shared *shared, pid_t supervisor)
{
    if (boot_ms() < work_until_ms(shared)) {
        pipe_begin(run->pipe_use, run->pipe_line, run->lease.ttl_ms);
        return;
    }
    shared->result.lost = true;
    atomic_store(&shared->answer, PIPE_UNREAD);
    kill(supervisor, SIGCHLD);
}

/* Serves the program for up to `ms`, or until a signal is pending, and passes its answer to the supervisor. */
static void serve_program(const struct run *run, struct shared *shared, pid_t supervisor, int signals, int ms)
{
    pipe_wait(signals, ms);
    enum pipe_answer answer = pipe_serve(run->args, work_until_ms(shared));
    if (atomic_load(&shared->answer) != PIPE_WORKING) return;
    bool changed = atomic_exchange(&shared->malformed, pipe_is_malformed()) != pipe_is_malformed();
    shared->text_size = pipe_text().size;
    if (shared->text_size) memcpy(shared->text, pipe_text().data, shared->text_size);
    atomic_store(&shared->answer, answer);
    if (changed || answer != PIPE_WORKING) kill(supervisor, SIGCHLD);
}

/* Returns true if the supervisor stays for the next run. */
static bool wait_for(const struct run *run, pid_t supervisor, struct shared *shared, const sigset_t *signals)
{
    uint64_t exit_ms = UINT64_MAX;
    bool exited;
    int pending = run->args->pipe ? signalfd(-1, signals, SFD_CLOEXEC) : -1;
    if (run->args->pipe) lend_grant(run, shared, supervisor);
    do {
        siginfo_t info;
        int ms = shared_enforce_deadlines(shared, supervisor);
        if (is_stuck(shared)) kill(supervisor, SIGKILL);
        if (run->args->pipe) {
            serve_program(run, shared, supervisor, pending, ms);
            ms = 0;
        }
        struct timespec limit = {.tv_sec = ms / 1000, .tv_nsec = ms % 1000 * 1000000L};
        int number = sigtimedwait(signals, &info, &limit);
        if (has_ended(shared) && signals_is_termination(number))
            exit_after_release(supervisor, shared, number);
        if (number < 0 && has_ended(shared) && boot_ms() >= exit_ms)
            exit_after_release(supervisor, shared, shared->result.signal);
        if (run->exits_after_signal && signals_is_termination(number))
            exit_ms = boot_ms() + (number == SIGTERM && exit_ms == UINT64_MAX ? run->grace_ms : 0);
        if (number > 0 && number != SIGCHLD) forward_signal(&info, supervisor, shared);
        exited = reap(supervisor);
    } while (!exited && atomic_load(&shared->phase) != PHASE_IDLE);
    if (pending >= 0) close(pending);
    return !exited;
}

/* The answer to an abandoned task must not be taken for the next task's. Returns a termination signal, or 0. */
static int discard_late_answer(const struct run *run)
{
    int pending = signalfd(-1, signals_block(), SFD_CLOEXEC), number = 0;
    while (!signals_is_termination(number) && pipe_serve(run->args, 0) == PIPE_WORKING &&
           !pipe_is_malformed()) {
        pipe_wait(pending, -1);
        number = sigtimedwait(signals_block(), NULL, &(struct timespec){0});
    }
    close(pending);
    return signals_is_termination(number) ? number : 0;
}

static void report_abandonment(const struct run *run, struct run_result *result)
{
    pipe_serve(run->args, 0);
    if (run->pipe_use == PIPE_FOR_TASK) run_report_loss(run, result, "the task");
    cli_message(run->args, "the program has not %s in time, so the grant is left to expire",
                run->pipe_use == PIPE_FOR_HOLDER ? "closed the pipe" : "answered");
    if (run->pipe_use == PIPE_FOR_TASK && !result->signal) result->signal = discard_late_answer(run);
}

static void finish_for_supervisor(struct run *run, struct shared *shared)
{
    char error[512];
    shared->result.orphaned = true;
    if (!shared->result.error && !has_ended(shared)) shared->result.lost = true;
    if (!has_ended(shared)) kill_descendants();
    if (!has_ended(shared) && run->args->pipe) shared_take_answer(shared, run);
    struct client *client = client_open(&run->args->cluster, error, sizeof error);
    shared->result.release_failed = !client || !shared_finish(shared, run, client);
    client_close(client);
}

bool run_is_possible(const struct cli_args *args)
{
    if (!args->has_command || tree_is_visible()) return true;
    cli_message(args, "/proc is missing or belongs to another PID namespace, so processes that the command "
                      "starts could not be stopped; mount /proc");
    return false;
}

static void report_kill(const struct run *run, const struct run_result *result)
{
    cli_message(run->args, "sent SIGKILL, because the command did not stop %s",
                result->grace_expired ? "within the grace period" : "in time");
}

void run_end_series(struct series *series)
{
    if (series->supervisor && waitpid(series->supervisor, NULL, WNOHANG) == 0)
        dismiss(series->supervisor, series->shared);
    series->supervisor = 0;
    if (!series->shared) return;
    if (series->shared->mailbox >= 0) close(series->shared->mailbox);
    munmap(series->shared, sizeof *series->shared);
    series->shared = NULL;
}

bool run_has_supervisor(struct run *run)
{
    struct series *series = run->series;
    if (series->supervisor && waitpid(series->supervisor, NULL, WNOHANG) != 0) series->supervisor = 0;
    if (strcmp(series->cluster, run->args->cluster.id) != 0) run_end_series(series);
    return series->supervisor;
}

bool run_take_offer(struct series *series)
{
    if (!series->shared || !atomic_exchange(&series->shared->offers, false)) return false;
    shared_read_mail(series->shared, &series->offer);
    return true;
}

static void prepare_supervisor(const struct run *run, struct series *series)
{
    run_end_series(series);
    series->shared =
        mmap(NULL, sizeof *series->shared, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (series->shared == MAP_FAILED) abort();
    series->shared->mailbox = run->series ? memfd_create("mailbox", MFD_CLOEXEC) : -1;
    memcpy(series->cluster, run->args->cluster.id, sizeof series->cluster);
    tree_exclude_existing();
    prctl(PR_SET_CHILD_SUBREAPER, 1);
}

/* Hands the run to the waiting supervisor, or to a new one. Returns false if none can be created. */
static bool begin_run(struct run *run, struct series *series)
{
    if (!series->supervisor) prepare_supervisor(run, series);
    struct shared *shared = series->shared;
    size_t from = offsetof(struct shared, mail_size);
    memset((char *)shared + from, 0, offsetof(struct shared, text) - from);
    shared_set_deadlines(shared, run);
    if (run->series) shared_write_mail(shared, buffer_slice(&series->message));
    atomic_store(&shared->phase, PHASE_WORKING);
    if (series->supervisor) {
        kill(series->supervisor, SIGCHLD);
        return true;
    }
    fflush(NULL);
    pid_t self = getpid(), supervisor = fork();
    if (supervisor == 0) supervisor_main(run, shared, self);
    if (supervisor < 0) shared->result.error = errno;
    if (supervisor > 0) series->supervisor = supervisor;
    return supervisor > 0;
}

struct run_result run_command(struct run *run)
{
    const sigset_t *signals = signals_block();
    struct series only = {0}, *series = run->series ? run->series : &only;
    if (begin_run(run, series) && !wait_for(run, series->supervisor, series->shared, signals))
        series->supervisor = 0;
    struct shared *shared = series->shared;
    run->lease.sent_ms = shared->sent_ms;
    if (atomic_load(&shared->phase) < PHASE_FINISHED) finish_for_supervisor(run, shared);
    struct run_result result = shared->result;
    if (!run->series) run_end_series(&only);
    if (result.killed && run->args->has_command) report_kill(run, &result);
    if (run->args->pipe && !result.error && result.answer == PIPE_WORKING) report_abandonment(run, &result);
    return result;
}

void run_export_token(const struct run *run, const char *token)
{
    cli_export_cluster(run->args);
    setenv("COORD_FENCING_TOKEN", token, 1);
    setenv("COORD_TOKEN", token, 1);
}

void run_report_loss(const struct run *run, const struct run_result *result, const char *description)
{
    const char *cause = "the lease was not renewed in time, probably because this process was paused";
    const char *detail = "";
    if (result->rejected) {
        cause = result->failure;
    } else if (result->orphaned) {
        cause = "the keeper process, which renews the lease, was killed or stopped responding";
    } else if (boot_ms() >= run_timeout_stop_ms(run)) {
        cause = run->is_deadline                 ? "the task's deadline was about to expire"
                : run->pipe_use == PIPE_FOR_TASK ? "the task's timeout was about to expire"
                                                 : "the time limit of --max-hold was about to expire";
    } else if (*result->failure) {
        cause = "the lease could not be renewed in time: ";
        detail = result->failure;
    }
    cli_message(run->args, "lost %s%s: %s%s", description,
                run->args->has_command ? " and stopped the command" : "", cause, detail);
}

int run_exit_code(const struct run *run, const struct run_result *result, const char *description)
{
    if (result->error) {
        cli_message(run->args, "cannot run %s: %s",
                    run->args->command ? run->args->command[0] : "the keeper process",
                    strerror(result->error));
        return result->error == ENOENT ? EXIT_NOT_FOUND : EXIT_NOT_RUN;
    }
    if (result->malformed) return EXIT_FAILED;
    if (result->lost) {
        run_report_loss(run, result, description);
        return EXIT_LOST;
    }
    if (!WIFSIGNALED(result->status)) return WEXITSTATUS(result->status);
    if (WTERMSIG(result->status) == SIGINT && result->signal == SIGINT) signals_exit(SIGINT);
    return 128 + WTERMSIG(result->status);
}
