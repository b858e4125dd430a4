/* Sets the timers of tasks and queues, and determines what a task's timer does. queue_work.c handles them. */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_TIMERS_H
#define COORDD_COORD_PRIMITIVE_QUEUE_TIMERS_H

#include "coord/background/due.h"
#include "coord/primitive/queue/queue.h"

enum timer_effect { TIMER_KILLS, TIMER_STARTS, TIMER_EXPIRES, TIMER_CANCELS, TIMER_TIMES_OUT };

/* Replaces the queue's timer for WORK_SWEEP or WORK_RATE. An at_ms of 0 clears it. */
void queue_set_timer(struct queue *queue, enum queue_work work, uint64_t at_ms);
void queue_want_sweep(struct queue *queue); /* Schedules a sweep after a task has become terminal. */
/* Replaces the task's timers with ones for the next time that concerns it. */
void task_set_timer(struct queue *queue, struct task *task);
/* Returns whether the task's not_before_ms is still in the future. */
bool task_is_to_come(const struct apply *apply, const struct task *task);
/* Returns the wall-clock start time of a scheduled task, or 0 for any other task. */
uint64_t task_shown_start_ms(const struct apply *apply, const struct task *task);

/* Whether the task or its claim has ended by its ttl, deadline, timeout or grace period. */
static inline bool task_is_overdue(struct apply *apply, const struct task *task)
{
    return task->timer_ms &&
           due_has_passed(apply, task->state == TASK_SCHEDULED ? task->deadline_ms : task->timer_ms);
}

/* Lowers *timer_ms to at_ms. For both, 0 means never. */
static inline void keep_sooner(uint64_t *timer_ms, uint64_t at_ms)
{
    if (at_ms && (!*timer_ms || at_ms < *timer_ms)) *timer_ms = at_ms;
}

/* Returns the next entry time at which the task's state must change, or 0. */
uint64_t task_next_timer_ms(const struct task *task);
/* From RULE_DUE_SETTLED on, the earliest end counts, so the effect does not depend on how late the timer runs. */
enum timer_effect task_timer_effect(const struct apply *apply, const struct task *task);
/* Returns the time until a timer ends the claim of a claimed task, which is at least 1, or 0 if none does. */
uint64_t task_claim_left_ms(const struct apply *apply, const struct task *task);

#endif
