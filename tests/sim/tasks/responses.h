/* Learns from each request and its response what the state machine has accepted. */
#ifndef COORDD_TESTS_SIM_TASKS_RESPONSES_H
#define COORDD_TESTS_SIM_TASKS_RESPONSES_H

#include "tests/sim/tasks/known.h"

/* Checks one log entry: its request, its events, and the claims in its responses. */
entry_observer responses_follow_entry;

#endif
