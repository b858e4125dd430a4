/* The Raft leader's in-memory record of heartbeats: when each member last sent one, and the load and
 * health that it reported. None of this is stored in rows or log entries, and it is empty on other nodes.
 * Like lease_clock, it reads no clock. The caller passes milliseconds of the leader's CLOCK_BOOTTIME.
 *
 * This module creates and resets the record. README.md lists the heartbeats_* modules, which fill it and
 * derive proposals from it. None of them decides that a member has failed. That happens when the member's
 * lease expires (lease_clock). */
#ifndef COORDD_COORD_PRIMITIVE_GROUP_HEARTBEATS_H
#define COORDD_COORD_PRIMITIVE_GROUP_HEARTBEATS_H

#include "coord/primitive/group/group.h"

struct heartbeats *heartbeats_new(void);
void heartbeats_free(struct heartbeats *heartbeats);
/* Call heartbeats_load (heartbeats_follow.h) afterwards to load the members in batches, so that a new
 * leader need not wait for all of them. Nothing is known from earlier leadership terms. */
void heartbeats_start_leading(struct heartbeats *heartbeats);
/* Call heartbeats_free_forgotten (heartbeats_members.h) afterwards to free the members in batches. */
void heartbeats_stop_leading(struct heartbeats *heartbeats);
/* Returns whether this node leads and has loaded all members. */
bool heartbeats_ready(const struct heartbeats *heartbeats);
/* Sets the current time, once per event-loop iteration. time_ms is in milliseconds since 1970 and is used
 * for member_status.reported_ms. */
void heartbeats_clock(struct heartbeats *heartbeats, uint64_t now_ms, uint64_t time_ms);
/* Returns the time that heartbeats_clock last set, to be passed to heartbeats_report. */
uint64_t heartbeats_now_ms(const struct heartbeats *heartbeats);

#endif
