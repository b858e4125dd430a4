#ifndef COORDD_TESTS_SIM_JUDGES_JUDGE_SIZE_H
#define COORDD_TESTS_SIM_JUDGES_JUDGE_SIZE_H

#include "tests/sim/sim.h"

/* Call it before a node runs a turn or starts. */
void judge_size_begin_turn(void);
/* Returns the simulated time that the entries and reads of the current turn have taken. */
uint64_t judge_size_turn_ms(void);

#endif
