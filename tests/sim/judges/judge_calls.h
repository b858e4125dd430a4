/* Checks that each unanswered call of a node has exactly one holder, which is the one that the call names,
 * and that the node does not change its request. */
#ifndef COORDD_TESTS_SIM_JUDGE_CALLS_H
#define COORDD_TESTS_SIM_JUDGE_CALLS_H

#include "tests/sim/sim.h"

void judge_calls_taken(struct sim_node *sim, struct call_chain calls);
void judge_calls_delivered(struct sim_node *sim, struct call_chain calls);
/* The response that the log gives to request `first` now belongs to its retry (judge.c). */
void judge_resumed(uint64_t first, uint64_t retry);
/* Call this after each turn. */
void judge_calls_held(const struct sim_node *sim);

#endif
