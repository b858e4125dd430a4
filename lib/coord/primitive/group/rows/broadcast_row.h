/* The rows of broadcasts and of their recipients.
 *
 * Invariants:
 *
 * 1. A broadcast has `targeted` KEY_BROADCAST_ACK rows, of which `acked` have a time.
 * 2. An open broadcast has a timer.
 * 3. The group's row counts the broadcasts and all their recipients. */
#ifndef COORDD_COORD_PRIMITIVE_GROUP_BROADCAST_ROW_H
#define COORDD_COORD_PRIMITIVE_GROUP_BROADCAST_ROW_H

#include "coord/primitive/group/group.h"

struct key broadcast_key(enum key_kind kind, struct slice group, uint64_t number);
/* Returns false if the group has no such broadcast. */
bool broadcast_get(struct group *group, uint64_t number, struct broadcast *broadcast);
/* Reads the row of one recipient. Returns false if the member is not a recipient. */
bool broadcast_ack_get(struct group *group, uint64_t number, struct slice id, struct broadcast_ack *ack);
/* Writes only the broadcast's row. */
void broadcast_put(struct group *group, const struct broadcast *broadcast);
void broadcast_ack_put(struct group *group, uint64_t number, struct slice id,
                       const struct broadcast_ack *ack);
/* Iterates over the broadcasts, oldest first. `from` starts as broadcast_key(KEY_BROADCAST, name, 0). */
bool broadcast_next(struct group *group, struct key *from, struct broadcast *broadcast);
/* Iterates over the recipients by ID. `from` starts as broadcast_key(KEY_BROADCAST_ACK, name, number). */
bool broadcast_next_ack(struct group *group, uint64_t number, struct key *from, struct slice *id,
                        struct broadcast_ack *ack);
/* Whether the member is a recipient that has not acknowledged the broadcast. */
bool broadcast_waits_for(struct group *group, uint64_t number, struct slice id);
/* Advances *number to the first unexpired broadcast, from that number on, that the member has yet to
 * acknowledge. If there is none, returns false and leaves *number after the last broadcast. */
bool broadcast_asks_next(struct group *group, const struct member *member, uint64_t *number);
/* Counts the unexpired broadcasts that the member has not acknowledged, including satisfied ones. */
uint64_t group_broadcasts_open(struct group *group, const struct member *member);
struct slice broadcast_timer_tag(struct group *group, uint64_t number);
/* Deletes the broadcast and its recipients, and updates the group's counts. It must have no timer. */
void broadcast_delete(struct group *group, const struct broadcast *broadcast);

#endif
