/* Sends, acknowledges and ends broadcasts. The caller saves the group.
 *
 * The recipients are fixed when a broadcast is sent. They learn of it by watching the group or by listing
 * what they have not acknowledged, so it is delivered at least once, in order. A group keeps at most
 * GROUP_BROADCASTS_KEPT broadcasts, or fewer if they have very many recipients. From level 11, it deletes only
 * those that have ended. */
#ifndef COORDD_COORD_PRIMITIVE_GROUP_BROADCAST_H
#define COORDD_COORD_PRIMITIVE_GROUP_BROADCAST_H

#include "coord/primitive/group/contract/group_arguments.h"

/* Ends a copy of the broadcast as its timer will, if that is due. Returns whether it did. */
bool broadcast_preview(struct apply *apply, struct broadcast *broadcast);
/* Whether another broadcast fits, after deleting all that may be deleted. */
bool broadcast_fits(struct group *group);
/* Sends a broadcast that fits, after deleting the oldest ones if necessary. The group must have none from this
 * entry. */
struct broadcast broadcast_send(struct group *group, const struct group_broadcast_args *args);
/* Deletes all of the group's broadcasts. */
void group_broadcasts_forget(struct group *group);
/* Handles GROUP_WORK_BROADCAST. It loads the group, whose row does not change. */
void group_broadcast_timer(struct apply *apply, struct slice name, struct slice rest);
/* Records the acknowledgment unless it is a repetition, and ends the broadcast if it is due or complete.
 * `ack` is the recipient's row. */
void broadcast_acknowledge(struct group *group, struct broadcast *broadcast, struct broadcast_ack *ack,
                           const struct group_broadcast_ack_args *args);
/* Advances member->heard, so that the member's heartbeats skip what it has acknowledged. */
void broadcast_advance_cursor(struct group *group, struct member *member);

#endif
