/* Selects members by zone, tag and version. The selected members are ranked as if they were the whole group. */
#ifndef COORDD_COORD_PRIMITIVE_GROUP_MEMBER_FILTER_H
#define COORDD_COORD_PRIMITIVE_GROUP_MEMBER_FILTER_H

#include "coord/primitive/group/contract/group_arguments.h"
#include "coord/primitive/group/rows/member_list.h"

bool member_filter_matches(const struct member_filter *filter, const struct member *member);
/* Returns the matching part of the leader's member list. A NULL list counts as empty. */
struct member_list member_filter_apply(const struct member_filter *filter, const struct member_list *list,
                                       struct arena *arena);

#endif
