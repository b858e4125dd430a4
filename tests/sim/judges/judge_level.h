/* Checks the rules of coordd/node/cluster/levels.c:
 * 1. Below the floor, a node has no session, and serves only its status, membership requests and backups.
 *    It does not wake up for the work that it postpones.
 * 2. A leader below the floor has applied its whole log before it proposes a command. That command raises the level to
 *    at least the floor, and does not wait for any member.
 * 3. The level rises above the floor only when every member is running and supports the new level.
 *
 * The other checkers do not stop at an upgrade, so they cover the old entries, leases and grants. */
#ifndef COORDD_TESTS_SIM_JUDGES_JUDGE_LEVEL_H
#define COORDD_TESTS_SIM_JUDGES_JUDGE_LEVEL_H

#include "tests/sim/sim.h"

/* Called after the node has started, and after each of its turns. */
void judge_level_turn(const struct sim_node *sim);
/* Called before the checker's replica applies the entry. */
void judge_level_entry(const struct raft_entry *entry, const struct command *command);
void judge_level_responses(const struct sim_node *sim, struct call_chain calls);

#endif
