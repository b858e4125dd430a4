#include "coordd/crash/threads.h"

#include <errno.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#ifndef sigev_notify_thread_id
#define sigev_notify_thread_id _sigev_un._tid
#endif

struct watched_thread {
    void *(*run)(void *);
    void *argument;
    timer_t timer;
    bool has_timer, has_stack;
    char stack[96 * 1024];
};

static bool watching;

/* Some threads start with all signals blocked. A fault would then end the process without calling its handler. */
static void unblock_own_signals(void)
{
    static const int numbers[] = {THREADS_TICK, SIGABRT, SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGTRAP, SIGSYS};
    sigset_t own;
    sigemptyset(&own);
    for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++) sigaddset(&own, numbers[i]);
    pthread_sigmask(SIG_UNBLOCK, &own, NULL);
}

/* If the system rejects the stack or the timer, the thread runs without it. A sanitizer has its own stack. */
static void equip(struct watched_thread *thread)
{
    stack_t old, stack = {.ss_sp = thread->stack, .ss_size = sizeof thread->stack};
    struct sigevent event = {.sigev_notify = SIGEV_THREAD_ID, .sigev_signo = THREADS_TICK};
    thread->has_stack = !sigaltstack(NULL, &old) && (old.ss_flags & SS_DISABLE) && !sigaltstack(&stack, NULL);
    event.sigev_notify_thread_id = gettid();
    thread->has_timer = !timer_create(CLOCK_THREAD_CPUTIME_ID, &event, &thread->timer);
    if (thread->has_timer) timer_settime(thread->timer, 0, &(struct itimerspec){{1, 0}, {1, 0}}, NULL);
    unblock_own_signals();
}

static void *run_watched(void *argument)
{
    struct watched_thread *thread = argument;
    equip(thread);
    void *result = thread->run(thread->argument);
    if (thread->has_timer) timer_delete(thread->timer);
    if (thread->has_stack) sigaltstack(&(stack_t){.ss_flags = SS_DISABLE}, NULL);
    free(thread);
    return result;
}

void threads_watch(void)
{
    static struct watched_thread first;
    watching = true;
    equip(&first);
}

int __real_pthread_create(pthread_t *id, const pthread_attr_t *attributes, void *(*run)(void *),
                          void *argument);
int __wrap_pthread_create(pthread_t *id, const pthread_attr_t *attributes, void *(*run)(void *),
                          void *argument);

int __wrap_pthread_create(pthread_t *id, const pthread_attr_t *attributes, void *(*run)(void *),
                          void *argument)
{
    if (!watching) return __real_pthread_create(id, attributes, run, argument);
    struct watched_thread *thread = malloc(sizeof *thread);
    if (!thread) return EAGAIN;
    thread->run = run;
    thread->argument = argument;
    int error = __real_pthread_create(id, attributes, run_watched, thread);
    if (error) free(thread);
    return error;
}
