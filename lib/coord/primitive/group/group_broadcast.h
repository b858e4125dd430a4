/* What group_broadcast.c (sending and acknowledging) and group_broadcast_view.c (queries) share. */
#ifndef COORDD_COORD_PRIMITIVE_GROUP_BROADCAST_H
#define COORDD_COORD_PRIMITIVE_GROUP_BROADCAST_H

#include "coord/primitive/group/group.h"

enum broadcast_state { BROADCAST_OPEN = 1, BROADCAST_SATISFIED, BROADCAST_PARTIAL, BROADCAST_EXPIRED };
extern const char *const broadcast_state_choices[];

struct broadcast {
    struct slice name, payload, zone, tag;
    uint64_t number, state, sent_ms, ends_ms, done_ms, targeted, wanted, acked;
};
struct broadcast_ack {
    uint64_t at_ms; /* 0 until the member acknowledges. */
    struct slice response;
};

/* group_broadcast.c */
struct key broadcast_key(enum key_kind kind, struct slice group, uint64_t number);
bool broadcast_get(struct group *group, uint64_t number, struct broadcast *broadcast);
/* Iterates over the broadcasts, oldest first. `from` starts as broadcast_key(KEY_BROADCAST, name, 0). */
bool broadcast_next(struct group *group, struct key *from, struct broadcast *broadcast);
/* Iterates over the recipients by ID. `from` starts as broadcast_key(KEY_BROADCAST_ACK, name, number). */
bool broadcast_next_ack(struct group *group, uint64_t number, struct key *from, struct slice *id,
                        struct broadcast_ack *ack);
/* Ends a copy of the broadcast as its timer will, if that is due. Returns whether it did. */
bool broadcast_preview(struct apply *apply, struct broadcast *broadcast);
bool broadcast_waits_for(struct group *group, uint64_t number, struct slice id);
/* Advances *number to the first unexpired broadcast, from that number on, that the member has yet to
 * acknowledge. If there is none, returns false and leaves *number after the last broadcast. */
bool broadcast_asks_next(struct group *group, const struct member *member, uint64_t *number);
/* Returns a struct of group_broadcast_view_record (group_broadcast_view.c). */
const void *broadcast_view(struct group *group, const struct broadcast *broadcast, bool with_acks);

#endif
