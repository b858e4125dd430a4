/* The operations that send, acknowledge and show broadcasts. */
#ifndef COORDD_COORD_PRIMITIVE_GROUP_BROADCASTS_H
#define COORDD_COORD_PRIMITIVE_GROUP_BROADCASTS_H

#include "coord/primitive/group/group.h"

void group_broadcast_get(struct apply *apply, const void *arguments);
void group_broadcast_watch(struct arena *arena, const void *arguments, struct watch_request *request);
void group_broadcasts(struct apply *apply, const void *arguments);
void group_broadcast(struct apply *apply, const void *arguments);
void group_broadcast_ack(struct apply *apply, const void *arguments);

#endif
