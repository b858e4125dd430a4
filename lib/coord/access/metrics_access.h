/* Who may read /metrics and the other pages about a node. With access control on, a client needs `read` on /metrics. */
#ifndef COORDD_COORD_METRICS_ACCESS_H
#define COORDD_COORD_METRICS_ACCESS_H

#include "coord/operation.h"

/* A query that only checks the right. It belongs to no primitive, because it never leaves the node. */
extern const struct operation operation_metrics_read;

/* Whose requests a caller sees in /v1/clients and /v1/slow-requests. */
struct traffic_viewer {
    bool all; /* It may operate the cluster, or read every object. */
    struct slice identity;
};
/* Like operation_metrics_read, for those pages. Its result is a struct traffic_viewer. */
extern const struct operation operation_traffic_read;
bool traffic_sees_all(const struct apply *apply);

/* `viewer` is NULL if access control is off. */
static inline bool traffic_is_visible(const struct traffic_viewer *viewer, struct slice identity)
{
    return !viewer || viewer->all || slice_equal(viewer->identity, identity);
}

#endif
