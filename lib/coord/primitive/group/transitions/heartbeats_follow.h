/* Keeps the Raft leader's memory in step with the rows: it has exactly the members that are alive or
 * suspect, and their groups' settings. */
#ifndef COORDD_COORD_PRIMITIVE_GROUP_HEARTBEATS_FOLLOW_H
#define COORDD_COORD_PRIMITIVE_GROUP_HEARTBEATS_FOLLOW_H

#include "coord/primitive/group/group.h"

struct lease_clock;

/* Loads up to `max` more members, each with the last contact of its lease. Returns true once all are loaded. */
bool heartbeats_load(struct heartbeats *heartbeats, struct lease_clock *leases, struct rows *rows,
                     struct arena *arena, uint64_t now_ms, size_t max);
/* The leader calls this after each applied entry. It reloads the members and groups that the events name,
 * and counts a heartbeat for each member whose lease the entry touched. */
void heartbeats_follow(struct heartbeats *heartbeats, struct rows *rows, struct arena *arena,
                       const struct event *events, const struct lease_change *changes, uint64_t now_ms);

#endif
