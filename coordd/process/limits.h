/* Resource limits of the process (memory and open files), and the limits that apply to its clients. */
#ifndef COORDD_LIMITS_H
#define COORDD_LIMITS_H

#include "api/api.h"
#include "coordd/config/config.h"

/* Finds out how much memory the process may use, and sizes the shares of base/resource.h, the thread
 * stacks and the allocator to fit. Call it
 * before any thread starts. */
void limits_size_memory(void);
/* Returns how much memory a client command may use. */
uint64_t limits_of_command_memory(void);

/* Returns the configured per-client quotas. */
struct quota_limits limits_of_clients(const struct config *config);

/* Logs a warning if the limit on open files allows fewer than `connections_max` connections. */
void limits_check(const struct api *api, uint64_t connections_max);

/* Call this about once a second. It returns unused memory to the system. At most once a minute, it logs
 * how many requests each limit has rejected, and names the address that was rejected most often. */
void limits_tick(struct api *api);
/* Returns the name of the limit that last rejected a request, if that was in the last minute, and otherwise NULL.
 * Call it about once a second. */
const char *limits_recently_reached(void);

#endif
