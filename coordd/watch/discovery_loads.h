/* What the discovery streams need from the Raft leader. The node carries the queries and their responses. */
#ifndef COORDD_WATCH_DISCOVERY_LOADS_H
#define COORDD_WATCH_DISCOVERY_LOADS_H

#include "coord/primitive/group/contract/group_stream.h"

struct watches;

/* Returns when the next query is due, or UINT64_MAX. */
uint64_t discovery_loads_next_ms(const struct watches *watches);
/* Returns false if no query is due. A query without a response is repeated. */
bool discovery_loads_query(struct watches *watches, struct arena *arena, struct member_loads *query);
void discovery_loads_receive(struct watches *watches, struct arena *arena,
                             const struct member_loads *response);

#endif
