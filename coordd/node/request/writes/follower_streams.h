/* The leader's side of proposals.h: it opens the sessions of nodes, and appends the commands that they forward. */
#ifndef COORDD_NODE_REQUEST_WRITES_FOLLOWER_STREAMS_H
#define COORDD_NODE_REQUEST_WRITES_FOLLOWER_STREAMS_H

#include "coordd/node/wire.h"
#include "raft/raft.h"

struct node;

struct follower_stream { /* The leader's view of the command stream of another node. */
    uint64_t node, session, next;
    uint64_t opens_at; /* The entry that opens its newest session. */
};

struct follower_streams {
    struct follower_stream slots[RAFT_MEMBERS_MAX];
    size_t count;
};

/* Called when this node has become the leader. Requests that the other members resend their commands. */
void follower_streams_start_leading(struct node *node);
void follower_streams_open_session(struct node *node, uint64_t from, const struct wire_session *session);
void follower_streams_receive(struct node *node, uint64_t from, const struct wire_propose *propose);

#endif
