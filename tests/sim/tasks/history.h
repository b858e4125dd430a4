/* The random clients of `sim --tasks`. */
#ifndef COORDD_TESTS_SIM_TASKS_HISTORY_H
#define COORDD_TESTS_SIM_TASKS_HISTORY_H

void history_run(void);

#endif
