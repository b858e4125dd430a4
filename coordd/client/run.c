#include "coordd/client/run.h"

#include "coordd/client/supervisor.h"
#include "coordd/client/signals.h"
#include "coordd/client/tree.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

enum {
    STUCK_MS = 1000,
    PASS_ON_MS = 50 /* later than whoever signals one process after the other gets to the keeper */
};

/* A signal of the terminal went to the whole job, so the command has it. */
static void pass_on(const siginfo_t *info, pid_t keeper, struct ending *ending)
{
    if (signals_is_end(info->si_signo)) ending->signal = info->si_signo;
    if (info->si_code > 0) return;
    usleep(PASS_ON_MS * 1000);
    kill(keeper, info->si_signo);
}

/* True: the keeper has ended. */
static bool reap(pid_t keeper)
{
    pid_t id;
    bool ended = false;
    while ((id = waitpid(-1, NULL, WNOHANG)) > 0) ended |= id == keeper;
    return ended;
}

static void kill_the_rest(void)
{
    while (tree_signal(getpid(), SIGKILL)) {
        usleep(10000);
        reap(0);
    }
}

/* It should have seen to the end of the command by now: it hangs, or somebody has stopped it. */
static bool is_stuck(const struct shared *shared)
{
    uint64_t kill_ms = atomic_load(&shared->kill_ms);
    return !shared->ended && kill_ms != UINT64_MAX && boot_ms() >= kill_ms + STUCK_MS;
}

static void wait_for(pid_t keeper, struct shared *shared, const sigset_t *signals)
{
    do {
        siginfo_t info;
        int ms = shared_enforce(shared, keeper);
        if (is_stuck(shared)) kill(keeper, SIGKILL);
        struct timespec limit = {.tv_sec = ms / 1000, .tv_nsec = ms % 1000 * 1000000L};
        int number = sigtimedwait(signals, &info, &limit);
        if (number > 0 && number != SIGCHLD && shared->ended)
            signals_end(number); /* the keeper finishes alone */
        if (number > 0 && number != SIGCHLD) pass_on(&info, keeper, &shared->ending);
    } while (!reap(keeper));
}

static void finish_for_keeper(struct run *run, struct shared *shared)
{
    char error[512];
    shared->ending.orphaned = true;
    if (!shared->ending.error && !shared->ended) shared->ending.lost = true;
    if (!shared->ended) kill_the_rest();
    struct client *client = client_open(&run->line->cluster, error, sizeof error);
    shared->ending.kept = !client || !run->finish(run, client, &shared->ending);
    client_close(client);
}

struct ending run_command(struct run *run)
{
    const sigset_t *signals = signals_held();
    struct shared *shared =
        mmap(NULL, sizeof *shared, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (shared == MAP_FAILED) abort();
    shared_renewed(shared, run);
    tree_spare();
    prctl(PR_SET_CHILD_SUBREAPER, 1);
    fflush(NULL);
    pid_t self = getpid(), keeper = fork();
    if (keeper == 0) supervisor_main(run, shared, self);
    if (keeper < 0)
        shared->ending.error = errno;
    else
        wait_for(keeper, shared, signals);
    run->lease.sent_ms = shared->sent_ms;
    if (!shared->finished) finish_for_keeper(run, shared);
    struct ending ending = shared->ending;
    munmap(shared, sizeof *shared);
    return ending;
}

int run_exit_code(const struct run *run, const struct ending *ending, const char *what)
{
    if (ending->error) {
        cli_say(run->line, "%s: %s", run->line->command[0], strerror(ending->error));
        return ending->error == ENOENT ? EXIT_NOT_FOUND : EXIT_NOT_RUN;
    }
    if (ending->lost) {
        cli_say(run->line, "%s is lost, the command was stopped", what);
        return EXIT_LOST;
    }
    if (!WIFSIGNALED(ending->status)) return WEXITSTATUS(ending->status);
    if (WTERMSIG(ending->status) == SIGINT && ending->signal == SIGINT) signals_end(SIGINT);
    return 128 + WTERMSIG(ending->status);
}
