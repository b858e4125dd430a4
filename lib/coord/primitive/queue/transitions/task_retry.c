#include "coord/primitive/queue/transitions/task_retry.h"

#include "coord/codec/fraction.h"
#include "coord/level.h"

bool task_is_suspect(const struct queue *queue, const struct task *task)
{
    uint64_t losses = task_losses_max(queue, task);
    if (task_attempts_max(queue, task) == 1 || losses == 1)
        return false; /* It is never retried, whatever caused the loss. */
    return task->losses + 1 >= losses && rule_holds(queue->apply, RULE_LOSSES_PROVED);
}

uint64_t task_backoff_ms(const struct queue *queue, const struct task *task)
{
    const struct queue_config *config = &queue->config;
    uint64_t wait_ms = config->backoff_ms, times = task->failures + task->losses;
    uint64_t factor = fraction_millionths(config->backoff_factor);
    /* Rounding up lets a short delay grow with a factor such as 1.2. */
    for (uint64_t i = 1; i < times && wait_ms < config->backoff_max_ms && factor != FRACTION_ONE; i++)
        wait_ms = (wait_ms * factor + FRACTION_ONE - 1) / FRACTION_ONE;
    if (wait_ms > config->backoff_max_ms) wait_ms = config->backoff_max_ms;
    uint64_t dice = ((task->id ^ times << 40) * 0x9e3779b97f4a7c15u >> 32) % 1001;
    return wait_ms + wait_ms * config->backoff_jitter * dice / 100000;
}
