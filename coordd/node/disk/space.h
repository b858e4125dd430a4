/* Decides which commands the leader rejects or holds for lack of space. */
#ifndef COORDD_NODE_DISK_SPACE_H
#define COORDD_NODE_DISK_SPACE_H

#include "coord/operation.h"

struct node;

/* Whether the log must give up the entries that it keeps only for other members. */
bool space_is_short(const struct node *node);
/* A transaction needs space if one of its operations does, in either branch. */
bool space_is_needed(const struct operation *operation, const void *args);
/* Returns the detail of the 507 response if the leader must reject the command, and NULL otherwise. */
const char *space_refusal(struct node *node, const struct operation *operation, const void *args);
/* Returns false if the leader must propose the command later. Otherwise, the command must be its next entry. */
bool space_admits(struct node *node, const struct operation *operation, const void *args);

#define SPACE_DISK_DETAIL "free some space on the disk of the data directory; no restart is needed"
/* The leader does not tell a follower what is full. */
#define SPACE_LEADER_DETAIL                                                                                  \
    "the disk or the memory map of the state is full on the leader or on too many voters, or too full for "  \
    "new tasks; see `coordd status`"

#endif
