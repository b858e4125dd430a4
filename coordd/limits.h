/* What the machine allows this process, and what its clients feel of that. */
#ifndef COORDD_LIMITS_H
#define COORDD_LIMITS_H

#include "api/api.h"
#include "coordd/config.h"

/* How many bytes of large requests and answers may be under way: an eighth of the memory that this process
 * may use, but 32 MiB at least and 1 GiB at most. */
size_t limits_bytes(void);

/* What each client may take. */
struct quota_limits limits_of_clients(const struct config *config);

/* Says so when the process may not open as many files as connections were asked for. */
void limits_check(const struct api *api, uint64_t connections_max);

/* To be called about once a second: gives memory back, and says once a minute at most what was refused, and
 * to whom. */
void limits_tick(struct api *api);

#endif
