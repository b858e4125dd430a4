/* The option `debounce`, which processes the latest payload of a key. It combines these parts:
 *
 * - dedup=waiting and duplicate=replace accept every payload, also during a run.
 * - `delay` postpones the start, and `max_delay` limits that.
 * - key_history.h lets no older payload run after a newer one.
 * - The key becomes *exclusive*: each of its claims blocks the key's lane until its worker has stopped. */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_TASK_DEBOUNCE_H
#define COORDD_COORD_PRIMITIVE_QUEUE_TASK_DEBOUNCE_H

#include "coord/primitive/queue/contract/queue_enqueue_fields.h"

/* Returns why a request's `debounce` or `max_delay` cannot apply, or NULL. */
const char *debounce_why_senseless(const struct task_options *options);
/* Adds the options that `debounce` implies. */
struct task_options debounce_expand(struct task_options options);
/* Returns whether the request would supersede a task with a different name, and then describes that task. */
bool debounce_confuses_names(struct queue *queue, const struct task_options *options, struct list parents,
                             struct enqueued *other, struct slice *detail);
/* Applies `max_delay` to the new start of a replaced task. */
void debounce_limit_start(const struct apply *apply, const struct task_options *options, struct task *task);
/* Makes the key of a stored, unclaimed task exclusive. That also applies to a claim that has already begun. */
void debounce_make_exclusive(struct queue *queue, const struct task *task);
/* Moves a task from KEY_READY back into its key's lane if a claim has blocked that since. It then stores the task
 * and returns true. */
bool debounce_hold_back(struct queue *queue, struct task *task);

#endif
