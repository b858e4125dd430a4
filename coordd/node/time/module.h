/* The state of the time module: the time of log entries, and how far this node's wall clock is off. */
#ifndef COORDD_NODE_TIME_MODULE_H
#define COORDD_NODE_TIME_MODULE_H

#include "coordd/node/time/clock_steps.h"
#include "coordd/node/time/entry_time.h"
#include "coordd/node/time/wall_clocks.h"

struct time_module {
    struct entry_time entries;
    struct own_clock clock;
    struct clock_steps steps;
};

#endif
