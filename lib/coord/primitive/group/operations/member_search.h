/* Finds the members that a page of group.members must inspect, in the order of their IDs. If few members are in the
 * requested state, they come from the index by state, and the others are not read. */
#ifndef COORDD_COORD_PRIMITIVE_GROUP_MEMBER_SEARCH_H
#define COORDD_COORD_PRIMITIVE_GROUP_MEMBER_SEARCH_H

#include "coord/object/page.h"
#include "coord/primitive/group/contract/group_arguments.h"
#include "coord/primitive/group/group.h"

struct member_search {
    struct page *page;
    bool is_scan;
    struct slice *keys; /* Otherwise these are the sorted KEY_MEMBER keys of the remaining candidates. */
    size_t count;
};

struct member_search member_search_begin(struct group *group, const struct member_list_args *args,
                                         struct page *page);
/* Works like page_next. The caller must still apply all filters. */
bool member_search_next(struct member_search *search, struct slice *id);

#endif
