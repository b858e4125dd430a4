/* Who may read /metrics and /v1/stats.
 *
 * Both are open until a policy has a rule for /metrics, so that turning access control on breaks no scraper.
 * From then on a client needs `read` on /metrics. */
#ifndef COORDD_COORD_METRICS_ACCESS_H
#define COORDD_COORD_METRICS_ACCESS_H

#include "coord/operation.h"

/* This reads all policies, so call it only when access_revision has changed. */
bool metrics_are_protected(struct rows *rows);

/* A query that only checks the right. It belongs to no primitive, because it never leaves the node. */
extern const struct operation operation_metrics_read;

#endif
