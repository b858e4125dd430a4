/* The build includes this in coordd/node/disk/committing.c. */
#ifndef COORDD_TESTS_SIM_WORLD_POSTPONEMENT_H
#define COORDD_TESTS_SIM_WORLD_POSTPONEMENT_H

#include <stdbool.h>

/* One run in four postpones small commits like the product. The others need many commits to reach rare states. */
bool sim_postpones_commits(void);

#endif
