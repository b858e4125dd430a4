/* One run in eight begins with an old release, whose level is below LEVEL_FLOOR. Its nodes crash with unapplied and
 * uncommitted entries, and restart as the current version. The usual clients, faults and checkers run throughout, so
 * clients keep their leases, grants and promises across the upgrade.
 *
 * The current node stands in for the old release. Its floor is lowered to the old level (lowered_floor.h), and it
 * drops the commands that this level lacks. The engine applies its entries with the real old rules. */
#ifndef COORDD_TESTS_SIM_WORLD_OLD_RELEASE_H
#define COORDD_TESTS_SIM_WORLD_OLD_RELEASE_H

#include "coord/level.h"
#include "tests/sim/sim.h"

/* If this seed has an old release, writes the logs with which it bootstrapped a cluster. They begin at index 1, and all
 * listed nodes are voters from the start. */
void old_release_open(void);
/* Runs the old release until all of its nodes are down. Returns false if this seed has no old release. */
bool old_release_run(void);
/* Returns the level of the old release while that runs, and otherwise 0. */
uint64_t old_release_level(void);
/* Whether an old release is running, and its level is below that of the rule. */
bool old_release_lacks(enum rule rule);
/* Returns the floor of the nodes that are running: that level, or LEVEL_FLOOR. */
uint64_t sim_level_floor(void);

#endif
