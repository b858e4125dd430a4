/* Follows the events of tasks and schedules, and requires a reason in the requests for each end of a task. */
#ifndef COORDD_TESTS_SIM_TASKS_EVENTS_H
#define COORDD_TESTS_SIM_TASKS_EVENTS_H

#include "tests/sim/tasks/known.h"

entry_observer events_follow_entry;

#endif
