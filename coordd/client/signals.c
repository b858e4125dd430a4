#include "coordd/client/signals.h"

#include <stddef.h>
#include <unistd.h>

static sigset_t handled, original_mask;
static struct sigaction original_sigchld;
static bool initialized;

const sigset_t *signals_block(void)
{
    const int numbers[] = {SIGTERM, SIGINT, SIGHUP, SIGQUIT, SIGUSR1, SIGUSR2};
    if (initialized) return &handled;
    initialized = true;
    sigemptyset(&handled);
    sigaddset(&handled, SIGCHLD);
    for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++) {
        struct sigaction action;
        if (sigaction(numbers[i], NULL, &action) == 0 && action.sa_handler != SIG_IGN)
            sigaddset(&handled, numbers[i]);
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
    return number != SIGCHLD && number != SIGUSR1 && number != SIGUSR2 &&
           sigismember(signals_block(), number) == 1;
}

void signals_restore(void)
{
    sigaction(SIGCHLD, &original_sigchld, NULL);
    sigprocmask(SIG_SETMASK, &original_mask, NULL);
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
