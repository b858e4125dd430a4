/* Lease renewals: which leases a request renews, and with what result. question.h carries the requests. */
#ifndef COORDD_NODE_REQUEST_READS_RENEWALS_H
#define COORDD_NODE_REQUEST_READS_RENEWALS_H

#include "coord/apply.h"
#include "coordd/node/request/reads/question_leases.h"

struct node;

/* A batch of thousands of renewals takes tens of milliseconds. Each of its two phases therefore gets a time
 * budget in each turn, so that a burst of batches delays neither single renewals nor Raft. The window limits the
 * batches between the phases, and thus the work that a follower sends to the leader. */
enum batch_phase { BATCH_BEGIN, BATCH_COMPLETE, BATCH_PHASES };
enum { BATCH_BYTES_MIN = 8 * 1024, BATCH_WINDOW_BYTES = 1024 * 1024, BATCH_BUDGET_US = 10000 };

/* One read, batch or event can exceed any budget, and a renewal needs several turns. After a turn of this length, reads,
 * batches and watchers that are behind therefore pause until the single renewals that it delayed are complete, but at
 * most equally long. */
enum { LONG_TURN_MS = 40, PAUSE_MS_MAX = 250 };

struct renewals {
    uint64_t until_us[BATCH_PHASES]; /* When the phase's budget ends; 0 if it is unused in this turn. */
    uint64_t delayed_ms;             /* The long turn delayed the renewals that had arrived by this time. */
    uint64_t pause_until_ms;         /* 0 if there is no pause. */
};

/* `busy_ms` is the length of the previous turn. */
void renewals_begin_turn(struct node *node, uint64_t busy_ms);
/* Ends the pause if it is no longer needed. Call it after the requests of this turn have been added. */
void renewals_review_pause(struct node *node);
/* Marks the question of a client's renewal as a single renewal or a large batch. */
void renewals_classify(struct question *question, const struct call *call);
/* Returns true if the question is a large batch and must wait for the next turn. */
bool renewals_postpone(struct node *node, const struct question *question, enum batch_phase phase);
/* The function `admit` of a struct question_kind. */
bool renewals_admit(struct node *node, struct question *question, struct question_window *window);
/* Whether a large batch that had arrived by that time is still incomplete. */
bool renewals_await_batch(const struct node *node, uint64_t by_ms);

/* Puts the leases that the call renews into `apply`, or an error response if the call may not renew them. */
void renewals_collect(const struct node *node, const struct call *call, struct apply *apply);
/* Takes the request's leases from this node's rows. These may be stale, so they are checked again after the round. */
void renewals_find_leases(struct node *node, struct lease_question *request, const struct call *call);
/* The leader announces the leases that a struct lease_question renews with the round that it has just opened. */
void renewals_announce(struct node *node, struct question *question);
/* Finds the leases and announces them. */
void renewals_prepare_round(struct node *node, struct lease_question *request, const struct call *call);
/* Whether the request's round allows the leader to renew `lease`, which is at `position` among its leases.
 * If not, the request gets another round. That happens when an entry has changed the leases since the round
 * began. A single node needs no announcement. */
bool renewals_may_renew(struct node *node, struct lease_question *request, size_t position, uint64_t lease);
/* Whether a renewal that a quorum has confirmed must still wait for a log entry, because the lease is checkpointed
 * or its expiry is in the log (steps 7 and 2a of lib/coord/lease/README.md). */
bool renewals_await_entry(struct node *node, uint64_t lease, uint64_t arrived_ms);
/* The leader runs a client's renewal. Returns the response in node->arena, or NULL if the renewal must wait for a
 * log entry or for another round. */
const struct answer *renewals_run(struct node *node, struct lease_question *request, const struct call *call,
                                  bool counted);
/* A follower builds the response from the leader's reply, in node->arena. Returns NULL if the current rows show that
 * the call is about different leases from those that the leader renewed. */
const struct answer *renewals_complete(struct node *node, const struct lease_question *request);
/* The leader renews the leases of a follower's request, if it is a renewal, and fills in their TTLs.
 * Returns false while the request must wait. */
bool renewals_serve_remote(struct node *node, struct lease_question *request);

#endif
