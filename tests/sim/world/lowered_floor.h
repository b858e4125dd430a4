/* The build includes this in the files of the node that read LEVEL_FLOOR (old_release.h). */
#ifndef COORDD_TESTS_SIM_WORLD_LOWERED_FLOOR_H
#define COORDD_TESTS_SIM_WORLD_LOWERED_FLOOR_H

#include "coord/level.h"

uint64_t sim_level_floor(void);
#define LEVEL_FLOOR sim_level_floor()

#endif
