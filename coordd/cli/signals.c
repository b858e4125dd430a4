#include "coordd/cli/signals.h"

#include <stdio.h>
#include <sys/wait.h>
#include <unistd.h>

static sigset_t handled, original_mask;
static struct sigaction original_sigchld;
static bool initialized;

/* Signals that report a fault of this process, and those of job control, keep their default action. */
static bool is_forwarded(int number)
{
    static const int others[] = {SIGKILL, SIGSTOP, SIGTSTP, SIGTTIN, SIGTTOU, SIGCONT, SIGPIPE,
                                 SIGSEGV, SIGBUS,  SIGFPE,  SIGILL,  SIGTRAP, SIGSYS,  SIGABRT};
    for (size_t i = 0; i < sizeof others / sizeof *others; i++)
        if (number == others[i]) return false;
    return true;
}

const sigset_t *signals_block(void)
{
    if (initialized) return &handled;
    initialized = true;
    sigemptyset(&handled);
    sigaddset(&handled, SIGCHLD);
    for (int number = 1; number <= SIGRTMAX; number++) {
        struct sigaction action;
        if (is_forwarded(number) && sigaction(number, NULL, &action) == 0 && action.sa_handler != SIG_IGN)
            sigaddset(&handled, number);
    }
    sigset_t blocked = handled;
    sigaddset(&blocked, SIGPIPE); /* libcurl before 7.87 may raise SIGPIPE */
    sigprocmask(SIG_BLOCK, &blocked, &original_mask);
    /* If SIGCHLD was inherited as ignored, the kernel would discard the exit status of children. */
    sigaction(SIGCHLD, &(struct sigaction){.sa_handler = SIG_DFL}, &original_sigchld);
    return &handled;
}

bool signals_is_termination(int number)
{
    bool terminates =
        number == SIGTERM || number == SIGINT || number == SIGHUP || number == SIGQUIT || number == SIGALRM;
    return terminates && sigismember(signals_block(), number) == 1;
}

void signals_restore(void)
{
    sigaction(SIGCHLD, &original_sigchld, NULL);
    sigprocmask(SIG_SETMASK, &original_mask, NULL);
}

void signals_describe_status(int status, char *text, size_t size)
{
    snprintf(text, size, WIFSIGNALED(status) ? "killed by signal %d" : "exit status %d",
             WIFSIGNALED(status) ? WTERMSIG(status) : WEXITSTATUS(status));
}

void signals_exit(int number)
{
    signals_block(); /* saves the original state for signals_restore */
    signal(SIGPIPE, SIG_IGN);
    signal(number, SIG_DFL);
    raise(number);
    signals_restore();
    _exit(128 + number);
}
