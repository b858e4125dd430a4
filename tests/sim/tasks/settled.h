/* The promises that hold when no background work is due, and at the end of a history. */
#ifndef COORDD_TESTS_SIM_TASKS_SETTLED_H
#define COORDD_TESTS_SIM_TASKS_SETTLED_H

#include <stdbool.h>

void settled_check(void);
/* Call this when workers and redrives make no more progress. With `forced`, the redrives have used `force`. */
void settled_check_end(bool forced);

#endif
