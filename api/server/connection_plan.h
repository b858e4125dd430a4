/* Divides a node's memory and file descriptors among the kinds of client connections. */
#ifndef COORDD_API_SERVER_CONNECTION_PLAN_H
#define COORDD_API_SERVER_CONNECTION_PLAN_H

#include <stddef.h>

enum { SPARES_MIN = 64 };

struct connection_plan {
    size_t regular;
    size_t margin; /* for addresses that have few connections (api/call/capacity.h) */
    size_t spares; /* only for renewals and health checks */
    size_t files;  /* the open file limit that the process needs */
};

/* `setting` is --connections-max, or 0. `bytes` is the memory for connections, and `files` the open file limit. */
struct connection_plan connection_plan(size_t setting, size_t bytes, size_t files);

#endif
