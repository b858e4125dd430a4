/* The changes of a shard's owner. group_rebalance.h decides who should own which shard. Each change emits
 * its event, and the caller saves the group.
 *
 * A handoff has two steps. The owner is asked to release the shard and acknowledges, and only then does
 * the next owner get it, with a higher token. An owner that leaves or fails has released its shards. Those
 * of a failed member are reserved for it for `rebalance`, unless it keeps failing. A process that replaces
 * a member under the same ID inherits its shards.
 *
 * An acknowledgment may arrive late or twice. A shard therefore also gets a new token when its revocation
 * is canceled, so that an earlier acknowledgment cannot end later work. */
#ifndef COORDD_COORD_PRIMITIVE_GROUP_SHARD_H
#define COORDD_COORD_PRIMITIVE_GROUP_SHARD_H

#include "coord/primitive/group/rows/shard_row.h"

/* Returns whether a recovered member may get its shards back although it is on probation. */
bool member_may_resume(const struct group *group, const struct member *member);
/* Returns until when a free shard is reserved for its failed owner, or 0 if it is not reserved. */
uint64_t shard_waits_until_ms(struct group *group, const struct shard *shard);
/* Makes `owner` the owner, with a new token. The shard's token must not be from the current entry. */
void shard_give(struct group *group, struct shard *shard, struct slice owner);
/* Asks the owner to release the shard, so that `next` can have it. */
void shard_revoke(struct group *group, struct shard *shard, struct slice next);
/* Cancels the revocation, so that the owner keeps the shard. */
void shard_return_to(struct group *group, struct shard *shard);
/* Makes the rebalance timer fire no later than at_ms. */
void shards_sooner(struct group *group, uint64_t at_ms);
/* Schedules a rebalance if the group has shards. Call it after every transition. */
void group_shards_look(struct group *group);
/* Frees the shards of a member that has failed or left. */
void group_shards_let_go(struct group *group, const struct member *member);
/* Reports every owned shard as free. Call it before the shards are deleted, whose watchers see no other event. */
void group_shards_announce_end(struct group *group);
/* Passes the member's shards, with new tokens, to the process that replaces it under the same ID. */
void group_shards_pass_on(struct group *group, const struct member *member);
/* Gives a member that has recovered from a failure those of its shards that are still free. */
void group_shards_return(struct group *group, const struct member *member);
/* Completes a revocation that the owner has acknowledged. If the next owner is no longer eligible, the
 * shard becomes free and is reassigned immediately. */
void shard_hand_over(struct group *group, struct shard *shard);
/* Call this when the former owner `id` of a free shard has stopped. A process that has joined with that ID inherits it. */
void shard_pass_on(struct group *group, uint64_t number, struct slice id);

#endif
