/* The node thread makes progress if it finishes a turn, if it uses the processor, or if any thread finishes a
 * step of disk work (storage/progress.h). The steps of other threads count because the node thread may be
 * waiting for one of them, or for a device that serves them first. They cannot hide a hang indefinitely,
 * because only the node thread starts such work. */
#include "coordd/process/watchdog.h"

#include "api/call/boottime.h"
#include "api/metrics/node_view.h"
#include "coordd/process/log.h"
#include "storage/progress.h"

#include <time.h>
#include <unistd.h>

enum {
    HUNG_MS = 10000,
    HUNG_COMMIT_MS = 15000, /* This is longer, because the node still serves requests meanwhile. */
    STOP_MS = 10000,        /* The time limit of a shutdown, not counting long turns. */
    LONG_TURN_MS = 1000,
    PAUSED_MS = 3000, /* A longer gap between samples means that the process or the machine was paused. */
};

static bool has_used_processor(struct watchdog *watchdog)
{
    enum { WORK_MS = 50 };
    clockid_t clock;
    struct timespec used;
    if (pthread_getcpuclockid(watchdog->thread, &clock) || clock_gettime(clock, &used)) return false;
    uint64_t used_ms = (uint64_t)used.tv_sec * 1000 + (uint64_t)used.tv_nsec / 1000000;
    if (used_ms < watchdog->processor_ms + WORK_MS) return false;
    watchdog->processor_ms = used_ms;
    return true;
}

/* Returns the current time. */
static uint64_t sample(struct watchdog *watchdog)
{
    uint64_t now_ms = boottime_ms();
    struct progress progress = progress_take();
    bool restarts = !watchdog->sampled_ms || now_ms - watchdog->sampled_ms > PAUSED_MS;
    if (has_used_processor(watchdog) || progress.stepped || restarts) watchdog->progress_ms = now_ms;
    if (!progress.commit_stalled || restarts) watchdog->commit_progress_ms = now_ms;
    watchdog->sampled_ms = now_ms;
    return now_ms;
}

static bool is_stuck(const struct watchdog *watchdog, uint64_t turn_ms, uint64_t now_ms)
{
    return now_ms >= turn_ms + HUNG_MS && now_ms >= watchdog->progress_ms + HUNG_MS;
}

void watchdog_check(struct watchdog *watchdog)
{
    uint64_t now_ms = sample(watchdog), turn_ms = mailbox_view(watchdog->mailbox).turn_ms;
    if (turn_ms && is_stuck(watchdog, turn_ms, now_ms)) {
        LOG(ERROR, "the node thread is stuck, probably in disk I/O: exiting",
            {"for_ms", log_number(now_ms - turn_ms)}, {"do", "check the kernel log"});
        _exit(1);
    }
    if (now_ms >= watchdog->commit_progress_ms + HUNG_COMMIT_MS) {
        LOG(ERROR, "a commit of the state is stuck, probably in disk I/O: exiting",
            {"for_ms", log_number(now_ms - watchdog->commit_progress_ms)}, {"do", "check the kernel log"});
        _exit(1);
    }
}

void watchdog_await_stop(struct watchdog *watchdog, const atomic_bool *ended)
{
    uint64_t from_ms = sample(watchdog), short_turns_ms = 0;
    watchdog->progress_ms = from_ms;
    while (!atomic_load(ended)) {
        uint64_t before_ms = watchdog->sampled_ms, now_ms = sample(watchdog);
        uint64_t turn_ms = mailbox_view(watchdog->mailbox).turn_ms;
        if (now_ms < turn_ms + LONG_TURN_MS) short_turns_ms += now_ms - before_ms;
        if (short_turns_ms >= STOP_MS || is_stuck(watchdog, turn_ms, now_ms)) {
            LOG(ERROR, "the node thread did not stop in time: exiting",
                {"after_ms", log_number(now_ms - from_ms)});
            _exit(1);
        }
        nanosleep(&(struct timespec){.tv_nsec = 500000}, NULL);
    }
}
