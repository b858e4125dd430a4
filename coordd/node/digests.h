/* Whether all nodes have the same state: a part of the node. */
#ifndef COORDD_NODE_DIGESTS_H
#define COORDD_NODE_DIGESTS_H

#include "raft/raft.h"

#ifndef DIGEST_ENTRIES      /* The simulator defines a smaller value. */
#define DIGEST_ENTRIES 1024 /* The number of entries between two digests. */
#endif

struct node;
struct digest_args;
struct wire_digest;

enum { DIGESTS_KEPT = 64 };

struct digest {
    uint64_t index, digest;
};
struct digests {
    struct digest own[DIGESTS_KEPT];
    struct {
        uint64_t node;
        struct digest reported[DIGESTS_KEPT];
    } others[RAFT_MEMBERS_MAX];
    struct digest logged;   /* a leader's word in the entry being applied; index 0: none */
    uint64_t logged_last;   /* the newest one proposed or seen in the log */
    uint64_t complained_ms; /* 0: never */
};

void digests_take(struct node *node, uint64_t index);                    /* after that entry was applied */
void digests_compare(struct node *node, const struct digest_args *args); /* a leader's word in the log */
void digests_propose(struct node *node);
void digests_send(struct node *node); /* the newest one, to all members */
void digests_receive(struct node *node, uint64_t from, const struct wire_digest *digest);
/* At startup: no digest up to the entry `index` is proposed again. */
void digests_start_at(struct node *node, uint64_t index);
bool digests_allow(const struct node *node, char *error, size_t error_size); /* to start with these data */

#endif
