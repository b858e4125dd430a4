/* The checks and responses that several handlers share. */
#ifndef COORDD_COORD_PRIMITIVE_GROUP_RESPONSE_H
#define COORDD_COORD_PRIMITIVE_GROUP_RESPONSE_H

#include "coord/primitive/group/rows/group_row.h"

enum { LEVEL_SHOWN_FROM = 7 };

/* Responds with an error whose details describe the group and the member, which may be NULL. */
void group_refuse(struct group *group, const struct member *member, enum outcome outcome,
                  struct slice detail);

/* Loads the group. If it does not exist, responds with an error and returns false. */
static inline bool group_require(struct group *group, struct apply *apply, struct slice name)
{
    group_load(group, apply, name);
    if (!group->exists) group_refuse(group, NULL, OUTCOME_GROUP_NOT_FOUND, slice_of(NULL, 0));
    return group->exists;
}

/* Returns the `cluster_level` for a response to a member. */
static inline uint64_t group_level_shown(const struct apply *apply)
{
    return apply->level >= LEVEL_SHOWN_FROM ? apply->level : 0;
}

/* Finds the member if this is its current token. If the member is unknown, fenced or gone, responds with
 * an error and returns false. */
bool group_member_is(struct group *group, struct slice id, uint64_t token, struct member *member);
/* Works like group_member_is, and also requires that the caller owns the member's lease. */
bool group_member_holds(struct group *group, struct slice id, uint64_t token, struct member *member);
/* Returns true if the caller owns the member's lease or there is no such member. Otherwise responds with
 * an error. */
bool group_speaks_for(struct group *group, struct slice id);
/* Responds with the buffer's contents and frees the buffer. */
void group_answer_text(struct apply *apply, struct buffer *buffer);

#endif
