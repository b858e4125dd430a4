/* Injects a bug into the product's objects at link time. TEST_FAULT=KIND:PLACE selects it.
 *
 * KIND is assert, segfault, overflow, loop, hang, or slow, which ends after one and a half times the limit for loops.
 * The kind large allocates much memory and continues. The kind oom is then killed, as it would be at a memory limit.
 * PLACE is an operation, timer/PRIMITIVE, or thread/NAME. An operation fails after it has changed the state. A thread
 * fails once the file `fault` exists; the name `writer` selects the thread that commits the state. */
#include "base/check.h"
#include "base/memory.h"
#include "coord/activity.h"
#include "coord/coord.h"
#include "coord/txn/txn_read.h"
#include "storage/progress.h"

#include <signal.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <time.h>
#include <unistd.h>

const char coordd_commit[] = "faulty";

enum { TICK_MS = 20, SLOW_MS = 45 * TICK_MS };

static volatile bool always = true;

static struct slice fault(void)
{
    const char *text = getenv("TEST_FAULT");
    return slice_text(text ? text : "");
}

static bool is_place(const char *prefix, const char *name)
{
    struct slice place = fault();
    slice_take_until(&place, ':');
    return slice_starts_with(place, slice_text(prefix)) && slice_is(slice_skip(place, strlen(prefix)), name);
}

static long processor_ms(void)
{
    struct timespec used;
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &used);
    return used.tv_sec * 1000 + used.tv_nsec / 1000000;
}

__attribute__((noinline)) static void injected_recursion(void)
{
    if (always) injected_recursion();
    always = true;
}

static _Thread_local timer_t timer;

#define WRAP(name) __typeof__(name) __real_##name, __wrap_##name
WRAP(timer_create);
WRAP(coord_apply);
WRAP(coord_query);
WRAP(txn_read);
WRAP(activity_set_primitive);
WRAP(activity_turn);
WRAP(progress_commit_begin);

int __wrap_timer_create(clockid_t clock, struct sigevent *event, timer_t *created)
{
    int result = __real_timer_create(clock, event, created);
    if (!result) timer = *created;
    return result;
}

/* The loop detector's seconds pass faster from now on, unless TEST_REAL_TIME is set. */
static void hurry(void)
{
    struct timespec tick = {.tv_nsec = TICK_MS * 1000000L};
    if (!getenv("TEST_REAL_TIME")) timer_settime(timer, 0, &(struct itimerspec){tick, tick}, NULL);
}

__attribute__((noinline)) static void injected_fault(void)
{
    static const char read_only = 0;
    char *volatile target = (char *)&read_only;
    struct slice rest = fault(), kind = slice_take_until(&rest, ':');
    CHECK(!slice_is(kind, "assert"));
    if (slice_is(kind, "segfault")) *target = 1;
    if (slice_is(kind, "overflow")) injected_recursion();
    while (slice_is(kind, "hang")) pause();
    if (slice_is(kind, "large") || slice_is(kind, "oom")) {
        for (int i = 0; i < 300; i++) free(memory_resize(NULL, 1 << 20));
        if (slice_is(kind, "oom")) raise(SIGKILL);
        return;
    }
    hurry();
    for (long end_ms = processor_ms() + SLOW_MS; processor_ms() < end_ms || slice_is(kind, "loop");)
        for (volatile int i = 0; i < 1000000; i++)
            if (thread_activity.current) progress_step(); /* A real loop usually reads rows. */
}

static void visit(const struct operation *operation, const void *args)
{
    const struct operation_item *part;
    if (is_place("", operation->name)) injected_fault();
    for (size_t i = 0; (part = operation_part(operation, args, i)); i++) visit(part->operation, part->args);
}

void __wrap_coord_apply(struct apply *apply, const struct command *command)
{
    __real_coord_apply(apply, command);
    visit(command->operation, command->args);
}

void __wrap_coord_query(struct apply *apply, const struct operation *operation, const void *args)
{
    __real_coord_query(apply, operation, args);
    visit(operation, args);
}

void __wrap_txn_read(struct apply *apply, void *args, const struct guarded_args *guard)
{
    __real_txn_read(apply, args, guard);
    visit(operation_txn, args);
}

void __wrap_activity_set_primitive(const char *name)
{
    __real_activity_set_primitive(name);
    if (is_place("timer/", name)) injected_fault();
}

static void visit_thread(const char *name)
{
    if (is_place("thread/", name) && unlink("fault") == 0) injected_fault();
}

void __wrap_activity_turn(void)
{
    char name[16] = "";
    __real_activity_turn();
    prctl(PR_GET_NAME, name);
    visit_thread(name);
}

void __wrap_progress_commit_begin(void)
{
    __real_progress_commit_begin();
    visit_thread("writer");
}
