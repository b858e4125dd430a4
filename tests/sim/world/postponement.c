/* See postponement.h. */
#include "tests/sim/world/postponement.h"

#include "tests/sim/sim.h"

bool sim_postpones_commits(void)
{
    return (world.seed * 0x9e3779b97f4a7c15u >> 50) % 4 == 0;
}
