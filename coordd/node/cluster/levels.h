/* Negotiates the cluster feature level (coord/level.h), and holds back calls that need a higher one. */
#ifndef COORDD_NODE_CLUSTER_LEVELS_H
#define COORDD_NODE_CLUSTER_LEVELS_H

#include "api/call/mailbox.h"
#include "coordd/node/wire.h"
#include "raft/raft.h"

struct node;

struct levels {
    const char *broadcast_etcd_url;  /* This node's etcd URL as of the last broadcast, or NULL. */
    bool broadcast_full;             /* Whether the disk was full at the last broadcast. */
    uint64_t began_ms, broadcast_ms; /* When this node first and last reported to all members. */
    uint64_t cluster;                /* The cluster feature level as of the last levels_tick. */
    uint64_t tables;                 /* level_tables(cluster) */
    uint64_t change_index;           /* The newest membership change. */
    uint64_t settles_ms; /* Until then a removed member may still receive the log, so the level stays. */
    uint64_t raised_in, raised_to; /* The term and the level of this leader's newest proposal. */
};

/* Reads the level from the rows. Call it when they have been opened. */
void levels_begin(struct node *node);
/* Reports to the other members periodically, and immediately when this node's etcd URL changes or its disk
 * becomes full or free. A node that cannot write its log calls only this function. */
void levels_broadcast(struct node *node);
/* Calls levels_broadcast. On the leader, it raises the level when all members support a higher one. */
void levels_tick(struct node *node);
void levels_greeted(struct node *node, uint64_t from);
void levels_send(struct node *node, uint64_t to);
void levels_receive(struct node *node, uint64_t from, const struct wire_about *about);

/* Returns false if the cluster supports the call. Otherwise it takes the call, and postpones it if the level
 * is about to rise, or rejects it. */
bool levels_hold_or_reject(struct node *node, struct call *call);
/* Whether no member is known to hold this level back, so that the cluster has reached it or soon will. */
bool levels_coming(const struct node *node, uint64_t level);
/* Whether this leader has proposed a higher level that is not applied yet. */
bool levels_rising(const struct node *node);
bool levels_may_join(struct node *node, uint64_t from, struct slice name);
/* Whether this node supports the level of its state or, if `entry` is not NULL, the level which that entry
 * sets. Returns false with a message for the operator in `error`. */
bool levels_fit(const struct node *node, const struct raft_entry *entry, char *error, size_t error_size);

#endif
