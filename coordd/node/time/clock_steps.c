/* See clock_steps.h. */
#include "coordd/node/time/clock_steps.h"

#include "coord/wall_time.h"
#include "coordd/node/context.h"
#include "coordd/node/propose.h"
#include "coordd/node/time/entry_time.h"
#include "coordd/process/log.h"

void clock_steps_propose(struct node *node)
{
    enum { RETRY_MS = 1000 };
    int64_t step_ms = entry_time_step_ms(node);
    if (!step_ms || node->now_ms < node->time.steps.retry_ms) return;
    struct clock_set_args args = {wall_clocks_correct_ms(node)};
    if (!node_propose(node, operation_clock_set, &args, 0, 0)) return;
    node->time.steps.retry_ms = node->now_ms + RETRY_MS;
    LOG(INFO, "adjusted the cluster's time of day to the median of the voters' clocks",
        {step_ms > 0 ? "forward_ms" : "back_ms", log_number((uint64_t)(step_ms > 0 ? step_ms : -step_ms))});
}
