/* Runs the reads that the local state may serve: stale reads, and linearizable reads whose read round is
 * confirmed. The state only advances, so such a read stays linearizable however long it waits here.
 *
 * Each turn runs reads for about READS_BUDGET_US, in fair order, and none while the API threads hold too many
 * unsent responses. Renewals do not wait here. */
#ifndef COORDD_NODE_REQUEST_READS_READS_H
#define COORDD_NODE_REQUEST_READS_READS_H

#include "api/call/mailbox.h"
#include "coordd/node/request/fair_queue.h"
#include "coordd/node/wire.h"

struct apply;
struct node;

enum { READS_BUDGET_US = 10000, READS_RESPONSES_KEPT = 256 };

/* A struct of zeroes is idle. */
struct reads {
    struct fair_queue queue;
    struct map remote; /* The queued queries of followers. */
    struct {
        uint64_t to, number;
    } responses[READS_RESPONSES_KEPT]; /* The latest large responses to followers. */
    size_t response_count;
    uint64_t spent_us; /* The time spent on reads in this turn. */
    size_t served;     /* The number of reads in this turn. */
};

/* `confirmed` is false for a stale read. */
void reads_add(struct node *node, struct call *call, bool confirmed);
/* The leader queues a follower's query whose round is confirmed. This takes over the arena of `args`. */
void reads_add_remote(struct node *node, uint64_t from, uint64_t number, const struct operation *operation,
                      const void *args, struct arena *arena);
/* Whether the query is queued, or its response may still be on its way. */
bool reads_has_remote(const struct node *node, uint64_t from, uint64_t number);
/* The follower has reconnected, so responses may have been lost. */
void reads_forget_responses(struct node *node, uint64_t to);

/* Runs a cheap read on the local state without responding. Returns false if the read may be expensive. */
bool reads_preview(struct node *node, struct call *call, struct apply *apply);

void reads_begin_turn(struct node *node);
/* Whether the queued reads will probably take long enough that finished responses should be sent first. */
bool reads_are_slow(const struct node *node);
/* Runs reads until the turn's budget is spent, and rejects the excess. Call it after node_publish_state.
 * Returns the calls that need a new read round, because the leadership has changed. */
struct call_chain reads_serve(struct node *node);
/* Responds to a read whose client has gone, without running it. Returns false if the client still waits. */
bool reads_drop_abandoned(struct node *node, struct call *call);
void reads_reject_all(struct node *node, enum outcome outcome, const char *detail);
void reads_free(struct node *node);

#endif
