/* Decides whether the node has space for more data, and which commands it rejects when it has none. */
#ifndef COORDD_NODE_DISK_SPACE_H
#define COORDD_NODE_DISK_SPACE_H

#include "coord/operation.h"

struct node;

enum space { SPACE_AVAILABLE, SPACE_DISK_FULL, SPACE_MAP_FULL };

/* If the disk and the memory map of the state are both full, this reports the disk. */
enum space space_of(struct node *node);
/* Whether the log must give up the entries that it keeps only for other members. */
bool space_is_short(const struct node *node);
/* Returns the detail of a 507 response for a full disk or a full map. */
const char *space_detail(enum space space);
/* A transaction needs space if one of its operations does, in either branch. */
bool space_is_needed(const struct operation *operation, const void *args);
/* Returns the detail of the 507 response if the leader must reject the command, and NULL otherwise. */
const char *space_refusal(struct node *node, const struct operation *operation, const void *args);

/* The leader does not tell a follower which of the two is full. */
#define SPACE_LEADER_DETAIL                                                                                  \
    "the leader's disk or the memory map of its state is full; the leader's log reports which one"

#endif
