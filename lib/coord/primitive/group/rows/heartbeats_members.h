/* Adds, finds and removes the members in the Raft leader's memory, and keeps each group's list sorted by
 * standing. */
#ifndef COORDD_COORD_PRIMITIVE_GROUP_HEARTBEATS_MEMBERS_H
#define COORDD_COORD_PRIMITIVE_GROUP_HEARTBEATS_MEMBERS_H

#include "coord/primitive/group/rows/member_list.h"

struct heartbeat;
struct live_group;
struct trial;

/* Never returns 0. */
uint64_t heartbeats_hash(struct slice group, struct slice id);
/* Returns NULL if no member of the group is alive or suspect. */
struct live_group *heartbeats_find_group(const struct heartbeats *heartbeats, struct slice group);
/* Returns NULL if the member is not in the list. */
struct heartbeat *heartbeats_find(const struct heartbeats *heartbeats, struct slice group, struct slice id);
void trial_forget_reporters(struct trial *trial);
/* Discards the reports about the member. */
void heartbeat_acquit(struct heartbeat *heartbeat);
/* Removes and frees the member, and its group if it was the last one. */
void heartbeats_forget(struct heartbeats *heartbeats, struct heartbeat *heartbeat);
/* Adds the member or updates its details and standing. The caller updates its token, its breaker's times
 * and its timer. */
struct heartbeat *heartbeats_store(struct heartbeats *heartbeats, const struct group *group,
                                   const struct member *member);
/* Removes all members in constant time. heartbeats_free_forgotten then frees up to `max` of them, and returns true
 * once none is left. */
void heartbeats_forget_all(struct heartbeats *heartbeats);
bool heartbeats_free_forgotten(struct heartbeats *heartbeats, size_t max);
/* Returns NULL if no member of the group is alive or suspect. */
const struct member_list *heartbeats_members(const struct heartbeats *heartbeats, struct slice group);
/* Returns NULL if the member is not in its group's list. */
const struct member_status *heartbeats_status(const struct heartbeats *heartbeats, struct slice group,
                                              struct slice id);
/* Counts a pick, and returns the number of earlier picks in the group. */
uint64_t heartbeats_next_turn(struct heartbeats *heartbeats, struct slice group);
/* Records that the member was picked. `served` is its seat's new value after a round-robin pick, otherwise
 * 0. */
void heartbeats_picked(struct heartbeats *heartbeats, struct slice group, struct slice id, uint64_t served);
/* Counts the members. */
size_t heartbeats_count(const struct heartbeats *heartbeats);

#endif
