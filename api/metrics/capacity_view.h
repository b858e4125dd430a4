/* Implements GET /v1/capacity, which shows the table of bounded resources and how full each one is. */
#ifndef COORDD_API_METRICS_CAPACITY_VIEW_H
#define COORDD_API_METRICS_CAPACITY_VIEW_H

#include "base/buffer.h"

void capacity_view_json(const char *node, struct buffer *out);

#endif
