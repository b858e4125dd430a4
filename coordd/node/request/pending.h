/* Tracks calls from the mailbox to their responses. Every response leaves the node through this file.
 *
 * The call of a command is identified by its number until its entry is applied, and by the entry's index
 * after that. It completes in one of these ways:
 * - Its own entry or a later entry produces the response.
 * - Its deadline passes or its client disconnects. Both go through a wait.cancel entry, so that the log
 *   decides between the grant and the end of the wait.
 * - Its outcome can no longer be determined.
 *
 * If a later entry makes a provisional grant to the call (an offer, see coord/grant/offer.h), the node accepts
 * it with a wait.take entry, provided that the client is still connected. That is unnecessary if the entry
 * named this node's session (presence.h).
 *
 * Responses report the remaining TTLs of leases (FIELD_REMAINING), which only the leader knows. Other
 * nodes set such a response aside as unresolved until the leader has reported them.
 *
 * Invariants:
 * 1. A call that was passed to pending_add is delivered exactly once.
 * 2. A call that waits after its entry was applied is in `by_index` until it has a response. */
#ifndef COORDD_NODE_REQUEST_PENDING_H
#define COORDD_NODE_REQUEST_PENDING_H

#include "api/call/mailbox.h"
#include "base/heap.h"
#include "base/map.h"
#include "coord/coord.h"
#include "coord/lease/lease_clock.h"
#include "coord/grant/wait.h"
#include "coordd/node/request/access/audit.h"

/* A response that lacks the remaining TTLs of its leases. `leases` lists them in their order in the
 * response. */
struct unresolved {
    CHAIN_LINK(unresolved) link;
    struct call *call;
    const uint64_t *leases;
    size_t count;
};
CHAIN(unresolved_chain, unresolved);

/* Only pending.c changes this struct. */
struct pending {
    struct map lasting; /* By number, the unanswered calls that call_may_wait selects, of any holder. */
    struct map by_number, by_index; /* The values are struct wait. */
    size_t waiter_count;            /* The calls in by_number that may wait. */
    size_t gone_count;              /* The calls in by_number that are `gone`. */
    struct heap deadlines;
    struct buffer offered; /* uint64_t: the entry indexes of the calls that have an offer to accept. */
    struct call_chain answered, granted;
    struct unresolved_chain unresolved;
    const struct lease_clock *clock;
    uint64_t now_ms, ahead_ms;
    bool shutting_down;
    struct audit audit;
};

struct pending *pending_new(void);
void pending_free(struct pending *pending);

/* Sets the lease clock and the time from which the leader fills in FIELD_REMAINING. */
void pending_clock(struct pending *pending, const struct lease_clock *clock, uint64_t now_ms);
/* Sets where the node keeps its current rows, so that the audit log can name rejected clients. */
void pending_rows(struct pending *pending, struct rows *const *rows);
/* Sets how far the wall time is ahead of the times in responses (coord/wall_time.h). */
void pending_wall_time(struct pending *pending, uint64_t ahead_ms);

/* Takes note of the calls that the node has taken from the mailbox. */
void pending_receive(struct pending *pending, struct call_chain calls);
/* pending_add registers a call that will be proposed. pending_sent records the session `origin` under
 * which it is sent, each time that it is sent. */
void pending_add(struct pending *pending, struct call *call);
void pending_sent(struct pending *pending, uint64_t number, uint64_t origin);
/* Returns the call of this node that waits for the response to that command, or NULL. */
const struct call *pending_awaits(const struct pending *pending, uint64_t origin, uint64_t request);
/* Reports that the applied entry `index` carries the command (origin, request). Call pending_answer for
 * each of the entry's responses next, and then pending_applied. */
void pending_reached(struct pending *pending, uint64_t origin, uint64_t request, uint64_t index);
/* Returns the unanswered call whose entry has that index, or NULL. */
struct call *pending_call_at(const struct pending *pending, uint64_t index);
void pending_answer(struct pending *pending, const struct answer *answer, uint64_t revision,
                    const struct lease_change *changes);
/* Starts the deadline of the call at `index`, if it belongs to this node and is still waiting. */
void pending_applied(struct pending *pending, uint64_t index);
/* The command of the entry `index` has made progress, and later entries will complete it. It cannot be
 * cancelled. Call this before pending_applied. */
void pending_continues(struct pending *pending, uint64_t index);
/* Called when a wait.cancel entry was applied. A call whose client has disconnected completes now. A call
 * that timed out already has either its response or an offer. */
void pending_cancelled(struct pending *pending, const struct wait_cancel_args *cancel);

void pending_gone(struct pending *pending, uint64_t number);
/* Whether the call at `index` waits under that session, with a connected client and no cancellation. */
bool pending_is_undisturbed(const struct pending *pending, uint64_t index, uint64_t session);
/* Returns true if there are calls that may wait, and no call's client has disconnected. */
bool pending_waiters_are_connected(const struct pending *pending);

/* Returns the next wait that needs a wait.cancel command and marks it as being cancelled, or returns
 * false. */
bool pending_next_cancel(struct pending *pending, uint64_t now_ms, struct wait_cancel_args *cancel);
/* Returns the next offer that needs a wait.take command, or returns false. */
bool pending_next_take(struct pending *pending, struct wait_take_args *take);
/* Returns when the next cancellation or offer is due, or UINT64_MAX if there is none. */
uint64_t pending_next_ms(const struct pending *pending);

/* These respond immediately to a call that was never passed to pending_add. */
void pending_refuse(struct pending *pending, struct call *call, enum outcome outcome, const char *detail);
void pending_overloaded(struct pending *pending, struct call *call, enum resource resource);
void pending_reply(struct pending *pending, struct call *call, const struct answer *answer,
                   uint64_t revision);

/* Returns the list of the responses that were set aside since this was last called. Pass each to
 * pending_resolve exactly once, with the remaining TTLs. */
struct unresolved_chain pending_unresolved(struct pending *pending);
void pending_resolve(struct pending *pending, struct unresolved *unresolved,
                     const uint64_t *remaining_ttls_ms);

/* Returns the list of the streaming calls (coordd/watch/held.h) that received their grant since this was
 * last called. Their streams can now begin. */
struct call_chain pending_granted(struct pending *pending);
bool pending_has_granted(const struct pending *pending);

/* Begins the shutdown. Every wait will be cancelled by a command (pending_next_cancel), and a client that
 * gets no grant before then is notified that the node is stopping. */
void pending_begin_shutdown(struct pending *pending);

/* Fails an added call that is not in the log or whose outcome is unknown. Returns false if there is no
 * such call. */
bool pending_end(struct pending *pending, uint64_t number, enum outcome outcome, const char *detail);

/* Like pending_reply, but never waits for the leader. On other nodes, the remaining TTLs are left unknown. */
void pending_reply_stale(struct pending *pending, struct call *call, const struct answer *answer,
                         uint64_t revision);
/* Like pending_reply. `changes` supplies the remaining TTLs that were learned after the call arrived. */
void pending_reply_with_ttls(struct pending *pending, struct call *call, const struct answer *answer,
                             uint64_t revision, const struct lease_change *changes);

/* Fails every call that waits after its entry was applied with OUTCOME_OUTCOME_UNKNOWN, because the node
 * can no longer track it. */
void pending_stop_sent(struct pending *pending);
/* Fails all remaining calls: with `waiting` if the call's entry was applied, and with `proposed`
 * otherwise. */
void pending_stop(struct pending *pending, enum outcome waiting, enum outcome proposed);

/* Passes all completed calls to their API threads. */
void pending_deliver(struct pending *pending);
size_t pending_waiting(const struct pending *pending);

#endif
