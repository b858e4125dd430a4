/* The states of a task and the other enumerations, with their names in the API. The numbers are stored. */
#ifndef COORDD_COORD_PRIMITIVE_QUEUE_CHOICES_H
#define COORDD_COORD_PRIMITIVE_QUEUE_CHOICES_H

#include <stdbool.h>
#include <stdint.h>

enum task_state {
    TASK_SCHEDULED = 1,
    TASK_BLOCKED,
    TASK_READY,
    TASK_CLAIMED,
    TASK_DONE,
    TASK_DEAD,
    TASK_CANCELLED,
    TASK_EXPIRED,
    TASK_STATES = TASK_EXPIRED
};
extern const char *const task_state_choices[];

static inline bool task_is_terminal(uint64_t state)
{
    return state >= TASK_DONE;
}

enum dead_reason {
    DEAD_FAILURES = 1,
    DEAD_LOSSES,
    DEAD_PERMANENT,
    DEAD_DEADLINE,
    DEAD_DEPENDENCY,
    DEAD_OPERATOR
};
extern const char *const dead_reason_choices[];
enum dedup { DEDUP_LIVE = 1, DEDUP_WAITING, DEDUP_OFF };
extern const char *const dedup_choices[]; /* "live", "waiting", "off" */
enum duplicate { DUPLICATE_EXISTING = 1, DUPLICATE_REJECT, DUPLICATE_REPLACE };
extern const char *const duplicate_choices[];
enum dep_fail { DEP_FAIL_CANCEL = 1, DEP_FAIL_RUN, DEP_FAIL_HOLD };
extern const char *const dep_fail_choices[];
enum group_on_fail { GROUP_BLOCK = 1, GROUP_SKIP };
extern const char *const group_on_fail_choices[];

/* How an attempt ended. */
enum attempt_end {
    ATTEMPT_DONE = 1,
    ATTEMPT_FAILED,
    ATTEMPT_LOST,
    ATTEMPT_TIMEOUT,
    ATTEMPT_RELEASED,
    ATTEMPT_CANCELLED,
    ATTEMPT_DEADLINE
};
extern const char *const attempt_end_choices[];

enum group_order { GROUP_ORDER_TURNS = 1, GROUP_ORDER_OLDEST };
extern const char *const group_order_choices[];

#endif
