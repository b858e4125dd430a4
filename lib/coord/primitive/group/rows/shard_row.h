/* The rows of shards, and their index by owner. The functions that write also update the counts of the
 * loaded group, which the caller saves.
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
/* Writes a shard that was `before`, and updates the index. */
void shard_put(struct group *group, struct shard *shard, const struct shard *before);
/* Creates the configured number of shards, all free. */
void shards_create(struct group *group);
/* Deletes all shards, because the group no longer has any or is being deleted. */
void group_shards_forget(struct group *group);

#endif
