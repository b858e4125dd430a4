/* The operator's runs of `coordd init`. Each repeats cluster.init on one node until it gets a final response.
 *
 * The first run creates the cluster. With half of the seeds, further runs start on other nodes at about the same time.
 * With a third of the seeds, the operator also runs the command on the living cluster, preferably on an empty node. */
#ifndef COORDD_TESTS_SIM_CLIENTS_INIT_COMMANDS_H
#define COORDD_TESTS_SIM_CLIENTS_INIT_COMMANDS_H

#include "tests/sim/sim.h"

/* Schedules the first runs, unless the cluster exists already. */
void init_commands_open(void);
void init_commands_step(void);
uint64_t init_commands_next_ms(void);
/* Whether a run has reported a complete cluster, or none was needed. */
bool init_commands_succeeded(void);
/* Fails if a run does not finish although nothing is left to wait for. */
void init_commands_end(void);

#endif
