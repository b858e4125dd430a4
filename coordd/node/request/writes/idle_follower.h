/* A follower without clients lets a busy leader delay its commit notices (raft/commit_notice.h).
 *
 * The follower revokes that permission in the turn in which it receives a call, before it forwards anything. The
 * permission also expires, which covers lost frames and restarts. */
#ifndef COORDD_NODE_REQUEST_WRITES_IDLE_FOLLOWER_H
#define COORDD_NODE_REQUEST_WRITES_IDLE_FOLLOWER_H

#include "coordd/node/wire.h"

enum {
    IDLE_FOLLOWER_MS =
        1000,         /* A follower is idle after this long without clients. A permission lasts as long. */
    BUSY_LOG_MS = 100 /* The leader is busy if it sends BUSY_LOG_ENTRIES in this time. */
};
#ifndef BUSY_LOG_ENTRIES /* The simulator defines a lower number. */
#define BUSY_LOG_ENTRIES 10
#endif

struct idle_follower {
    uint64_t client_ms;               /* When this node last had a client. */
    uint64_t sample_ms, sample_index; /* A recent time, and the end of the log then. */
    uint64_t until_ms;                /* When the permission that it has given expires, or 0. */
};

struct node;

void idle_follower_turn(struct node *node, bool has_new_calls);
void idle_follower_receive(struct node *node, uint64_t from, const struct wire_idle *idle);
/* Returns true if a new commit index needs no immediate further turn, because no client waits for it. */
bool idle_follower_spares_turn(const struct node *node);

#endif
