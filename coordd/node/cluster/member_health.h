/* The facts that each member reports for the diagnosis. */
#ifndef COORDD_NODE_CLUSTER_MEMBER_HEALTH_H
#define COORDD_NODE_CLUSTER_MEMBER_HEALTH_H

#include "coord/primitive/cluster.h"

struct node;

/* The main thread sets these fields. A mutex in member_health.c guards them. */
struct api_health {
    const char *reached_limit;
    uint64_t certificate_ends_ms;
    struct cluster_load load;
};

/* Describes this node or a connected peer, until the end of the turn. Returns NULL if nothing is known. */
const struct cluster_health *health_of(struct node *node, uint64_t id);

#endif
