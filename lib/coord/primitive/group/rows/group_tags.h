/* The tags by which timers and leases refer to a group or a member, and the timers whose times the rows
 * store. */
#ifndef COORDD_COORD_PRIMITIVE_GROUP_TAGS_H
#define COORDD_COORD_PRIMITIVE_GROUP_TAGS_H

#include "coord/primitive/group/group.h"

enum { GROUP_ATTACHED_MEMBER = 'm', GROUP_ATTACHED_FORMER = 'l' }; /* The tags of lease attachments. */

/* The tag of a timer is (group 0 letter), with one of these letters. */
enum group_work {
    GROUP_WORK_MEMBER = 'm' /* The tag ends with the member's ID. */,
    GROUP_WORK_GUARD = 'g',
    GROUP_WORK_SHARDS = 's' /* Rebalances the shards. */,
    GROUP_WORK_LEADER = 'l' /* Resumes the search for a leader. */,
    GROUP_WORK_FORGET = 'f' /* Deletes departed members. */,
    GROUP_WORK_BROADCAST = 'b' /* The tag ends with the broadcast's number. */
};

/* Returns the tag of a timer. `rest` is empty unless enum group_work specifies it. */
struct slice group_work_tag(struct apply *apply, enum group_work work, struct slice group, struct slice rest);
/* Replaces one of the timers whose time is stored in the group's row. An at_ms of 0 clears it. */
void group_set_timer(struct group *group, enum group_work work, uint64_t at_ms);
/* Replaces the member's timer. An at_ms of 0 clears it. The caller writes the member's row. */
void member_set_timer(struct group *group, struct member *member, uint64_t at_ms);
bool group_timer_is_set(struct apply *apply, uint64_t at_ms, struct slice tag);
/* Returns the tag that is attached to the former leader's delay lease. */
struct slice group_former_tag(struct group *group);
/* Finds the group and the ID of the member that has this lease. Returns false if there is none. */
bool group_member_of_lease(struct apply *apply, uint64_t lease, struct slice *name, struct slice *id);

#endif
