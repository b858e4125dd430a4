/* The rows of shards, and their indexes by owner and by heir. The functions that write also update the counts of the
 * loaded group, which the caller saves.
 *
 * The heir of a revoking shard is its next owner, and that of a free shard is its preferred owner. Their index uses the
 * KEY_SHARD_OF rows of the empty member ID:
 *
 *     group 0 0                 -> empty; the group has this index
 *     group 0 0 heir 0 number   -> empty
 *
 * Shards from before RULE_SHARDS_INDEXED get it at their next rebalance, and are scanned until then.
 *
 * Invariants:
 *
 * 1. A shard is free (no owner), owned (`owner`), or revoking (`owner` and `next`).
 * 2. The group's row counts the shards that are free and those that are revoking.
 * 3. A shard's token is the index of the entry that gave or returned it to its owner, and increases each
 *    time. */
#ifndef COORDD_COORD_PRIMITIVE_GROUP_SHARD_ROW_H
#define COORDD_COORD_PRIMITIVE_GROUP_SHARD_ROW_H

#include "coord/primitive/group/group.h"

struct shard {
    uint64_t number, token, state, since_ms;
    struct slice owner, next, last; /* `last` is the preferred owner of a free shard. */
};

/* Returns the prefix of the owner's KEY_SHARD_OF rows. */
struct key shard_owner_key(struct slice group, struct slice owner);
/* Returns false if the group has no such shard. */
bool shard_get(struct group *group, uint64_t number, struct shard *shard);
/* Returns the numbers (uint64_t) of the shards that this member owns, in increasing order. */
struct list shards_owned_by(struct group *group, struct slice id);
/* The same for the shards whose heir it is. */
struct list shards_meant_for(struct group *group, struct slice id);
/* Builds the index by heir if the group lacks it. */
void shards_index_heirs(struct group *group);
/* Aborts if that index is wrong, and returns the number of its rows. */
uint64_t shards_check_heirs(struct group *group);
/* Writes a shard that was `before`, and updates the indexes. */
void shard_put(struct group *group, struct shard *shard, const struct shard *before);
/* Creates the configured number of shards, all free. */
void shards_create(struct group *group);
/* Deletes all shards, because the group no longer has any or is being deleted. */
void group_shards_forget(struct group *group);

#endif
