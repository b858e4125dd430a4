/* The names of a group's former holders (grant/former.h). When a membership is taken away, so is its lease. That lease
 * then has a former holder for the leadership, one for each shard, and one for the member if anything waits for it.
 * They outlive the deletion of the group. */
#ifndef COORDD_COORD_PRIMITIVE_GROUP_ROWS_GROUP_FORMERS_H
#define COORDD_COORD_PRIMITIVE_GROUP_ROWS_GROUP_FORMERS_H

#include "coord/primitive/group/group.h"

/* The first byte of a former holder's `part`. The letters are stored. */
enum group_former { FORMER_LEADER = 'l', FORMER_MEMBER = 'm', FORMER_SHARD = 's' };

/* The note of a shard's former owner. */
struct former_shard {
    uint64_t shards; /* The number that the group had. */
};
extern const struct record former_shard_record;

/* All former holders of one kind. */
struct former_object group_formers(struct apply *apply, struct slice group, enum group_former kind);
struct former_object member_formers(struct apply *apply, struct slice group, struct slice id);
struct former_object shard_formers(struct apply *apply, struct slice group, uint64_t number);

/* These return the lease whose remaining time is `next_grant_in_ms`, or 0 if no former holder blocks the grant. */
uint64_t group_former_wait(const struct group *group, enum group_former kind);
uint64_t member_former_wait(const struct group *group, struct slice id);
uint64_t shard_former_wait(const struct group *group, uint64_t number);

#endif
