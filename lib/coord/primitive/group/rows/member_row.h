/* A member's row, and the index of members by state. The functions that write also update the counts of
 * the loaded group, which the caller saves. */
#ifndef COORDD_COORD_PRIMITIVE_GROUP_MEMBER_ROW_H
#define COORDD_COORD_PRIMITIVE_GROUP_MEMBER_ROW_H

#include "coord/primitive/group/group.h"

/* Sets the breaker's times and the group's counts. The caller writes the member's row. */
static inline void member_set_breaker(struct group *group, struct member *member, uint64_t ejected_ms,
                                      uint64_t half_open_ms)
{
    struct group_row *row = &group->row;
    row->ejected -= member->ejected_ms > 0;
    row->half_open -= member->half_open_ms > 0;
    member->ejected_ms = ejected_ms;
    member->half_open_ms = half_open_ms;
    row->ejected += ejected_ms > 0;
    row->half_open += half_open_ms > 0;
    group->changed = true;
}

/* Returns the key of the member's KEY_MEMBER_STATE row. */
struct key member_state_key(struct slice group, const struct member *member);
/* Returns false if the member has no row. Use member_find for members that clients name. */
bool member_get(struct group *group, struct slice id, struct member *member);
/* Works like member_get, but ignores a member for which member_is_forgotten is true. */
bool member_find(struct group *group, struct slice id, struct member *member);
/* Reads only the member's TTL, token and lease, for requests that cover thousands of members. */
bool member_brief(struct apply *apply, struct slice group, struct slice id, struct member *member);
/* Writes the member's row, but not its state row. To change a member, use group_state.h. */
void member_put(struct group *group, struct member *member);
/* Deletes all the rows of a member, which must have no lease. */
void member_delete(struct group *group, struct member *member);
/* member_first and member_next iterate over a group's members, with `from` as the cursor. If `state` is 0,
 * they return all members by ID. Otherwise they return those in that state, by when they entered it. */
struct key member_first(struct slice group, uint64_t state, struct slice cursor);
bool member_next(struct group *group, uint64_t state, struct key *from, struct member *member);
/* Like member_next, but does not read the member. The ID is valid until the rows change. */
bool member_next_id(struct group *group, uint64_t state, struct key *from, struct slice *id);
/* Iterates over the members of all groups, by group and ID. `from` starts as key_of(KEY_MEMBER). */
bool member_next_of_all(struct apply *apply, struct key *from, struct slice *group, struct member *member);
/* Returns a path such as "/groups/web/members/n1". */
struct slice member_path(struct apply *apply, struct slice group, struct slice id);
/* Whether the member's credential still has the right to join. Without that right, the member keeps what it
 * holds but receives neither leadership nor shards. */
bool member_has_rights(const struct group *group, const struct member *member);

#endif
