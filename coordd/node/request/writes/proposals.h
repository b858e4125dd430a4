/* Gets commands into the Raft log: the leader appends them, and a follower forwards them to the leader. */
#ifndef COORDD_NODE_REQUEST_WRITES_PROPOSALS_H
#define COORDD_NODE_REQUEST_WRITES_PROPOSALS_H

#include "base/map.h"
#include "coordd/node/node.h"
#include "coordd/node/request/writes/admission.h"
#include "coordd/node/request/writes/link_window.h"
#include "coordd/node/wire.h"
#include "raft/raft.h"

enum {
    PROPOSED_BYTES_MAX = 2 * 1024 * 1024, /* The most that is proposed between two writes of the log. */
};

/* A command of a client of this node, or of the node itself, until this node has applied its entry.
 *
 * A follower sends its commands to the leader as a stream. The term and the session identify the stream,
 * and each command has a position in it. The leader accepts each position once, in order and without gaps,
 * so a command can safely be sent again after a frame was lost.
 *
 * If a command is still not applied when an entry of a later term is, it can never be applied. Only then
 * is it proposed again as a new command, unless it has timed out. */
struct proposal {
    CHAIN_LINK(proposal) link;
    const struct operation *operation;
    const void *args;
    struct call *call;    /* The call whose arena holds this struct; NULL for the node's own commands. */
    uint64_t number;      /* The request number. */
    uint64_t session;     /* The session under which it was sent. */
    uint64_t term;        /* The term in which it was sent; 0 if it is still queued. */
    uint64_t position;    /* The position in the stream; 0 if this node was the leader. */
    size_t bytes;         /* Its share of stream_bytes. */
    struct ticket ticket; /* Only a client's command needs admission. */
    struct arena arena;
};

struct proposals {
    CHAIN(, proposal) queued, sent; /* Both are in sending order. */
    struct map by_number;           /* The proposals in `sent`. */
    size_t count;                   /* The proposals in both lists, and those that await admission. */
    uint64_t own_number;            /* The number of the node's newest own command. */
    uint64_t term, session, next;   /* This node's stream, and the next position in it. */
    size_t stream_bytes;            /* What the proposals in `sent` took on the link. */
    uint64_t activity_ms;           /* When the stream last made progress, was sent or was probed. */
    uint64_t proposed_bytes; /* The total that this node has appended to the log for its own clients. */
    /* The node's own commands that it or the leader has suspended. `count` does not include them. */
    CHAIN(, proposal) parked;
    size_t parked_count;
    uint64_t unpark_ms; /* When the next of them are tried again. */
};

void proposals_open(struct node *node);
void proposals_add_call(struct node *node, struct call *call);
void proposals_add_own(struct node *node, const struct operation *operation, const void *args);
/* Appends the queued commands to the log or sends them to the leader, as far as that is possible now. */
void proposals_send(struct node *node);
/* Reports how long the entry of a command took to apply. Call it before proposals_applied. */
void proposals_measured(struct node *node, uint64_t origin, uint64_t number, uint64_t took_us);
void proposals_applied(struct node *node, uint64_t origin, uint64_t number);
void proposals_term_applied(struct node *node, uint64_t term);
void proposals_refuse(struct node *node, enum outcome outcome, const char *detail, bool all);
/* Fails all sent commands, because their outcome can no longer be observed. */
void proposals_forget_sent(struct node *node);
/* Fails the sent commands of clients likewise, for a session that continues. */
void proposals_withdraw_sent(struct node *node);
/* Whether there is nothing to send, or sending is not possible now. */
bool proposals_idle(const struct node *node);
uint64_t proposals_next_ms(const struct node *node);
void proposals_expected(struct node *node, const struct wire_expect *expect);
void proposals_refused(struct node *node, const struct wire_refuse *refuse);
void proposals_free(struct node *node);

#endif
