/* Judges that the cluster's level rises only when every member knows what comes with it: an older one would
 * read entries that it cannot do. */
#include "tests/sim/world/schemes.h"

#include "coord/level.h"
#include "coord/primitive/cluster.h"

void judge_level(const struct command *command)
{
    if (command->operation != operation_cluster_raise) return;
    uint64_t level = ((const struct level_raise_args *)command->args)->level;
    for (size_t n = 1; n <= world.node_count; n++)
        if (sim_is_member(&nodes[n]) && schemes_level(&nodes[n]) < level)
            sim_fail("the cluster's level rises to %llu although %s does not know it",
                     (unsigned long long)level, nodes[n].name);
}
