/* Checks the grants that an entry finalizes without a wait.take (coordd/node/request/handoffs/presence.h). */
#ifndef COORDD_TESTS_SIM_JUDGES_JUDGE_PRESENCE_H
#define COORDD_TESTS_SIM_JUDGES_JUDGE_PRESENCE_H

#include "coord/coord.h"
#include "tests/sim/sim.h"

/* Call this for every frame that reaches a node. `turn_ms` is when the turn that sent it began. */
void judge_presence_frame(const struct sim_node *to, struct slice frame, uint64_t turn_ms);
void judge_presence_turn(const struct sim_node *sim);
/* Call this after ledger_entry. */
void judge_presence_entry(const struct apply *apply, const struct command *command);

#endif
