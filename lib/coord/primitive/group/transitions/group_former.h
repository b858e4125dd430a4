/* Memberships that are taken away (rows/group_formers.h). */
#ifndef COORDD_COORD_PRIMITIVE_GROUP_TRANSITIONS_GROUP_FORMER_H
#define COORDD_COORD_PRIMITIVE_GROUP_TRANSITIONS_GROUP_FORMER_H

#include "coord/primitive/group/rows/group_formers.h"

/* Takes away the lease of a member that is up, and records what the member holds. The caller then ends the membership
 * with member_enter or member_begin, which releases the lease's other attachments. */
void member_take_away(struct group *group, struct member *member, enum end_reason reason);
/* Passes on what a former holder held, which has been removed. */
void group_former_gone(struct group *group, const struct former *former);

/* Selects earlier processes of a member. */
struct former_processes {
    struct slice group, id;
    uint64_t token; /* 0 selects all of them. */
    bool own;       /* Only those of the caller's identity. */
};
bool former_processes_exist(struct apply *apply, struct former_processes which);
/* Ends their leases, because they have stopped. No group may be loaded. An empty `id` selects those of all members. */
void former_processes_end(struct apply *apply, struct former_processes which);

#endif
