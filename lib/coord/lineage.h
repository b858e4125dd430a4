/* A restored or recovered cluster has a new ID, which keeps the old cluster's nodes out. For clients, it continues the
 * old cluster, because it keeps the grants and never repeats a token or a revision. The new ID therefore inherits its
 * lower half, the lineage, which clients see as Coord-Cluster. */
#ifndef COORDD_COORD_LINEAGE_H
#define COORDD_COORD_LINEAGE_H

#include <stdint.h>

static inline uint32_t lineage_of(uint64_t cluster)
{
    return (uint32_t)cluster;
}

/* Returns an ID with the lineage of `ancestor` that differs from it. Without an ancestor (0), returns `random`. */
static inline uint64_t lineage_continue(uint64_t ancestor, uint64_t random)
{
    return ancestor ? ancestor ^ ((random % UINT32_MAX + 1) << 32) : random;
}

#endif
