/* The handlers take no lock and allocate no memory, because the crash may be inside the allocator. */
#include "coordd/crash/crash.h"

#include "base/check.h"
#include "base/memory_alarm.h"
#include "coordd/crash/applied_mark.h"
#include "coordd/crash/capture.h"
#include "coordd/crash/loops.h"
#include "coordd/crash/threads.h"
#include "coordd/process/run_marker.h"

#include <errno.h>
#include <limits.h>
#include <setjmp.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <unistd.h>

enum { RECORDING_S = 3 }; /* The process ends after this time even if the disk or the log hangs. */

static const char *const causes[NSIG] = {
    [SIGABRT] = "SIGABRT", [SIGSEGV] = "SIGSEGV", [SIGBUS] = "SIGBUS", [SIGFPE] = "SIGFPE",
    [SIGILL] = "SIGILL",   [SIGTRAP] = "SIGTRAP", [SIGSYS] = "SIGSYS"};
static struct sigaction previous[NSIG];
static char directory[PATH_MAX];
static void (*run_last)(const char *data_dir);
static struct crash_record record;
static _Thread_local volatile bool recording;
static sigjmp_buf next_step;

static void give_up(int number)
{
    (void)number;
    _exit(128 + SIGABRT);
}

/* A fault in one step does not prevent the others. */
static void attempt(void (*step)(struct crash_record *))
{
    if (!sigsetjmp(next_step, 1)) step(&record);
}

static void publish(struct crash_record *captured)
{
    close(STDIN_FILENO); /* The process may have no free descriptor. */
    crash_record_publish(captured, directory);
    applied_mark_close(captured->index);
    run_last(directory);
}

/* Only the first thread that crashes is recorded. */
static void record_crash(const char *cause, uint64_t loop_s)
{
    static atomic_flag taken = ATOMIC_FLAG_INIT;
    while (atomic_flag_test_and_set(&taken)) pause();
    sigaction(SIGALRM, &(struct sigaction){.sa_handler = give_up}, NULL);
    alarm(RECORDING_S);
    snprintf(record.cause, sizeof record.cause, "%s", cause);
    record.loop_s = loop_s;
    prctl(PR_GET_NAME, record.thread);
    recording = true;
    attempt(capture_operation);
    attempt(capture_caller);
    attempt(capture_stack);
    attempt(publish);
    for (int number = 1; number < NSIG; number++)
        if (causes[number]) sigaction(number, &previous[number], NULL);
    alarm(0);
}

/* The first process of a container is immune to its own signals, but not to a fault, which also dumps its core. */
static _Noreturn void end_by_fault(void)
{
    static volatile int *volatile nowhere;
    sigaction(SIGSEGV, &(struct sigaction){.sa_handler = SIG_DFL}, NULL);
    *nowhere = 0; // NOLINT(clang-analyzer-core.NullDereference): the fault is intended
    __builtin_trap();
}

/* The previous action ends the process, so exit codes, core dumps and the reports of sanitizers are preserved. */
static void on_crash(int number, siginfo_t *info, void *context)
{
    if (recording) siglongjmp(next_step, 1);
    record_crash(fatal_reason() ? fatal_reason() : causes[number], 0);
    if (previous[number].sa_flags & SA_SIGINFO) previous[number].sa_sigaction(number, info, context);
    raise(number);
    end_by_fault();
}

static void on_tick(int number, siginfo_t *info, void *context)
{
    (void)number, (void)context;
    int error = errno;
    uint64_t loop_s = info->si_code == SI_TIMER && !recording ? loops_tick() : 0;
    errno = error;
    if (!loop_s) return;
    record_crash("endless loop", loop_s);
    abort();
}

/* Most endless loops allocate memory, so the kernel kills the process long before loops_tick would stop it. */
static void prepare_for_kill(void)
{
    struct crash_record provisional = {.cause = "killed, probably out of memory"};
    memcpy(provisional.command, record.command, sizeof provisional.command);
    prctl(PR_GET_NAME, provisional.thread);
    capture_operation(&provisional);
    capture_caller(&provisional);
    capture_stack(&provisional);
    crash_record_store_provisional(&provisional, directory);
    if (provisional.index) applied_mark_checkpoint(provisional.index);
}

static void withdraw_provisional(void)
{
    crash_record_withdraw_provisional(directory);
}

static void watch_memory(const char *data_dir)
{
    enum { ALARM_BYTES = 32 << 20 }; /* Even a small node has this much memory left. */
    struct crash_record killed;
    if (crash_record_publish_provisional(&killed, data_dir) && strcmp(killed.command, "serve") == 0)
        run_marker_set_crashed(data_dir);
    memory_alarm_configure((struct memory_alarm){ALARM_BYTES, prepare_for_kill, withdraw_provisional});
}

void crash_watch(const char *command, const char *data_dir, void (*last_step)(const char *data_dir))
{
    watch_memory(data_dir);
    struct crash_records *records = crash_records_read(data_dir);
    for (const struct crash_record *each = records->items; each < records->items + records->count; each++)
        if (each->loop_s && strcmp(each->command, command) == 0 && crash_record_is_of_this_program(each))
            loops_remember(each);
    crash_records_trim(data_dir, records);
    free(records);
    snprintf(directory, sizeof directory, "%s", data_dir);
    snprintf(record.command, sizeof record.command, "%s", command);
    run_last = last_step;
    struct sigaction action = {.sa_sigaction = on_crash, .sa_flags = SA_SIGINFO | SA_ONSTACK | SA_NODEFER};
    for (int number = 1; number < NSIG; number++)
        if (causes[number]) sigaction(number, &action, &previous[number]);
    sigaction(THREADS_TICK, &(struct sigaction){.sa_sigaction = on_tick, .sa_flags = SA_SIGINFO | SA_RESTART},
              NULL);
    threads_watch();
}
