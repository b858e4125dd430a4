/* In one seed of eight, nodes limit the history to a few blocks, as they would on a disk that runs low. */
#ifndef COORDD_TESTS_SIM_SHORT_HISTORY_H
#define COORDD_TESTS_SIM_SHORT_HISTORY_H

#include "tests/sim/sim.h"

/* Call this after each turn. */
void short_history_step(struct sim_node *sim);

#endif
