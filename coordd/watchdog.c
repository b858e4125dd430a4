#include "coordd/watchdog.h"

#include "coordd/log.h"

#include <time.h>
#include <unistd.h>

void look(struct watched *watched)
{
    enum { WORK_MS = 50 };
    clockid_t clock;
    struct timespec used;
    if (pthread_getcpuclockid(watched->thread, &clock) || clock_gettime(clock, &used)) return;
    uint64_t worked_ms = (uint64_t)used.tv_sec * 1000 + (uint64_t)used.tv_nsec / 1000000;
    if (watched->seen_ms && worked_ms < watched->worked_ms + WORK_MS) return;
    watched->worked_ms = worked_ms;
    watched->seen_ms = boottime_ms();
}

/* In a long turn, and the processor with it. */
bool is_at_work(struct mailbox *mailbox, const struct watched *watched, uint64_t now_ms)
{
    return now_ms >= mailbox_view(mailbox).turn_ms + 1000 && now_ms < watched->seen_ms + HUNG_MS;
}

/* A node thread that does not come back from its disk cannot be helped from inside: the process ends, and
 * leadership with it. */
void watch(struct mailbox *mailbox, struct watched *watched, uint64_t last_look_ms)
{
    uint64_t now_ms = boottime_ms(), turn_ms = mailbox_view(mailbox).turn_ms;
    bool stood_still = now_ms - last_look_ms > 3000; /* so did we: stopped, or the machine slept */
    look(watched);
    if (stood_still || turn_ms == 0 || now_ms < turn_ms + HUNG_MS || is_at_work(mailbox, watched, now_ms))
        return;
    LOG(ERROR, "the node thread is stuck, probably in disk I/O: exiting",
        {"for_ms", log_number(now_ms - turn_ms)});
    _exit(1);
}
