#include "coordd/crash/loops.h"

#include "base/min_max.h"
#include "coord/activity.h"
#include "coord/apply.h"
#include "coordd/crash/applied_mark.h"

#include <sys/resource.h>

enum {
    LOOP_S = 30,
    TURN_FACTOR =
        20, /* An iteration of an event loop may take this much longer if it keeps finishing steps. */
    CHECKPOINT_S = 1 /* A supervisor may kill the process long before LOOP_S. */
};

static uint64_t slow_index, slow_entry_s, slow_other_s;

static _Thread_local struct {
    uint64_t stalled_s, turn_s;
    long sleeps;
    bool has_turns;
} thread;

void loops_remember(const struct crash_record *record)
{
    if (!record->during[0]) slow_other_s = record->loop_s;
    if (!record->index) return;
    slow_index = record->index;
    slow_entry_s = record->loop_s;
}

static bool has_slept(void)
{
    struct rusage usage;
    if (getrusage(RUSAGE_THREAD, &usage) || usage.ru_nvcsw == thread.sleeps) return false;
    thread.sleeps = usage.ru_nvcsw;
    return true;
}

static void count_second(const struct activity *activity)
{
    bool turned = thread_activity.turned, progress = turned || thread_activity.changed;
    thread.has_turns |= turned;
    if (!activity) progress |= thread_activity.stepped || (!thread.has_turns && has_slept());
    thread_activity.turned = thread_activity.changed = thread_activity.stepped = false;
    thread.stalled_s = progress ? 0 : thread.stalled_s + 1;
    thread.turn_s = turned || !thread.has_turns ? 0 : thread.turn_s + 1;
}

uint64_t loops_tick(void)
{
    const struct activity *activity = thread_activity.current;
    uint64_t index = activity && activity->kind == ACTIVITY_ENTRY ? activity->apply->index : 0;
    uint64_t earlier_s = activity ? 0 : slow_other_s;
    if (index && index == slow_index) earlier_s = slow_entry_s;
    uint64_t limit_s = larger(LOOP_S, 2 * earlier_s);
    count_second(activity);
    if (index && thread.stalled_s == CHECKPOINT_S) applied_mark_checkpoint(index);
    if (thread.stalled_s >= limit_s) return thread.stalled_s;
    return thread.turn_s >= TURN_FACTOR * limit_s ? thread.turn_s : 0;
}
