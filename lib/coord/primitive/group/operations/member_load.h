/* Reads the load that members report, and their other fields that only the Raft leader knows, for discovery
 * streams. To load a member's row, use member_row.h. */
#ifndef COORDD_COORD_PRIMITIVE_GROUP_MEMBER_LOAD_H
#define COORDD_COORD_PRIMITIVE_GROUP_MEMBER_LOAD_H

#include "coord/lease/lease_clock.h"
#include "coord/primitive/group/contract/group_stream.h"

/* Responds to a query on the leader. A response that would be large has only the first members. */
struct member_loads member_loads_read(const struct heartbeats *heartbeats, const struct lease_clock *leases,
                                      uint64_t now_ms, const struct member_loads *query, struct arena *arena);
/* Returns a hash of the measurements, or 0 if there are none. */
uint64_t member_load_digest(const struct member_load *load);
/* These return its approximate size as JSON in the two events. */
size_t member_load_bytes(const struct member_load *load);
size_t member_heartbeat_bytes(const struct member_load *load);

#endif
