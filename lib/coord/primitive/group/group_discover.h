/* The arguments and the events of group.discover. Each node serves that stream (coordd/watch/discovery.h). */
#ifndef COORDD_COORD_PRIMITIVE_GROUP_DISCOVER_H
#define COORDD_COORD_PRIMITIVE_GROUP_DISCOVER_H

#include "coord/primitive/group/member_filter.h"

#define GROUPS_PATH "/groups/"

struct selection {
    struct slice group; /* Empty selects all groups. */
    struct member_filter filter;
    uint64_t since; /* The revision of the client's copy, or 0 if it has none. */
    bool since_given;
    bool load; /* The client wants the event "load". */
};

extern const struct record group_discover_record;
void group_discover(struct arena *arena, const void *args, struct watch_request *request);

/* Finds the member whose view an event of a group changes. `id` stays unset for an event about the whole group.
 * Returns false if the event changes no view. */
bool group_event_subject(const struct event *event, struct slice *group, struct slice *id);

/* The data of the events about a selection. */
struct discovered {
    struct selection selection;
    struct slice id;
    const void *member; /* A struct of member_view_record, or NULL. */
};
extern const struct record discovered_record;
/* Returns a struct of member_view_record, as it would be before the member's first heartbeat. */
const void *member_view_unreported(const struct group *group, const struct member *member);

/* The data of the events "member" and "group" in the stream of all groups. */
struct ranked_member {
    struct slice group;
    struct member member;
    uint64_t standing; /* An enum standing plus 1. */
};
struct ranked_group {
    struct slice group;
    uint64_t panic_percent;
};
extern const struct record ranked_member_record, ranked_group_record;
extern const char *const standing_choices[STANDINGS + 1];

#endif
