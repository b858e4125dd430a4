/* Commands on their way into the log: a part of the node. */
#ifndef COORDD_NODE_REQUEST_PROPOSALS_H
#define COORDD_NODE_REQUEST_PROPOSALS_H

#include "base/map.h"
#include "coordd/node/node.h"
#include "coordd/node/wire.h"
#include "raft/raft.h"

enum {
    PROPOSED_BYTES_MAX = 2 * 1024 * 1024, /* The most that is proposed between two writes of the log. */
    HELD_MAX = 65536                      /* The most commands that may wait to be committed. */
};

/* A command of this node's clients, or of the node itself, until its entry is applied here.
 *
 * On a follower it goes to the leader in a stream: (term, session) and its place in it. The leader takes a
 * stream in order and without gaps, each place once, so it can be sent again when a frame was lost. What was
 * sent in one term and is not applied when an entry of a later term is, can never be any more: then, and only
 * then, it is proposed anew. */
struct proposal {
    struct proposal *previous, *next;
    const struct operation *operation;
    const void *args;
    struct call *call; /* in whose arena this lies; NULL: the node's own, in `arena` */
    uint64_t number;   /* of the request */
    uint64_t session;  /* under which it was sent */
    uint64_t term;     /* in which it was sent, 0: not yet */
    uint64_t place;    /* in the stream; 0: this node was leader */
    size_t bytes;      /* that it adds to stream_bytes */
    struct arena arena;
};

struct follower_stream { /* of commands from another node, as the leader sees it */
    uint64_t node, session, next;
    uint64_t nonce, opens_at; /* the entry that opens the session last asked for, and its nonce */
};

struct proposals {
    struct proposal queued, sent; /* heads of rings; both in the order in which they are to go */
    struct map by_number;         /* the sent ones */
    size_t count;                 /* of both */
    uint64_t own_number;          /* last given to a command of the node itself */
    uint64_t term, session, next; /* the own stream */
    size_t stream_bytes;          /* of the proposals that were sent to a leader and are still in `sent` */
    uint64_t moved_ms;            /* when it was last heard to move, or asked about */
    uint64_t rest_until_ms;       /* what is queued waits for more until then; 0: it does not */
    uint64_t proposed_bytes;      /* The total that this node has appended to the log for its own clients. */
    struct follower_stream streams[RAFT_MEMBERS_MAX];
    size_t stream_count;
};

void proposals_open(struct node *node);
void proposals_add_call(struct node *node, struct call *call);
void proposals_add_own(struct node *node, const struct operation *operation, const void *args);
void proposals_send(struct node *node); /* into the log or to the leader, as far as can be now */
void proposals_applied(struct node *node, uint64_t origin, uint64_t number);
void proposals_term_applied(struct node *node, uint64_t term);
void proposals_leadership(struct node *node); /* taken: the others may send again */
void proposals_refuse(struct node *node, enum outcome outcome, const char *detail, bool all);
void proposals_forget_sent(struct node *node); /* their fate cannot be seen any more */
bool proposals_idle(const struct node *node);  /* nothing to send, or nobody to send it to */
uint64_t proposals_next_ms(const struct node *node);
void proposals_session(struct node *node, uint64_t from, const struct wire_session *session);
void proposals_receive(struct node *node, uint64_t from, const struct wire_propose *propose);
void proposals_expected(struct node *node, const struct wire_expect *expect);
void proposals_refused(struct node *node, const struct wire_refuse *refuse);
void proposals_free(struct node *node);

#endif
