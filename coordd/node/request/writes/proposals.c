/* See struct proposal in proposals.h for the protocol.
 *
 * Invariants:
 * 1. A proposal awaits admission (admission.h), or is in `queued`, `parked` or `sent`. It is in `sent`
 *    exactly when its term is not 0 and it is in by_number.
 * 2. Terms never decrease along `sent`.
 * 3. The numbers of the node's own commands are higher than the numbers of calls.
 *
 * The node's own commands, such as the cancellation of a wait or the release of an undelivered grant, have
 * no client that would retry them. They are idempotent, so the node proposes them until it has applied
 * their entry.
 *
 * A stream enters the log in order. When a command is applied here, every earlier command of its stream
 * that is not applied must therefore have been rejected, whether or not the leader's WIRE_REFUSE has
 * arrived. */
#include "coordd/node/request/writes/proposals.h"

#include "base/check.h"
#include "base/memory.h"
#include "base/resource.h"
#include "coord/access/access.h"
#include "coord/coord.h"
#include "coord/lease/lease.h"
#include "coord/txn/txn.h"
#include "coordd/node/context.h"
#include "coordd/node/request/access/anonymous_calls.h"
#include "coordd/node/disk/space_recovery.h"
#include "coordd/node/disk/space.h"
#include "coordd/node/propose.h"
#include "coordd/node/request/handoffs/batching.h"
#include "coordd/node/request/pending.h"
#include "coordd/node/request/handoffs/presence.h"
#include "coordd/node/request/session.h"
#include "coordd/node/request/writes/refusal.h"
#include "coordd/peers/peers.h"

#include <stdlib.h>

enum { FRAME_BYTES = 512 * 1024, FRAME_PROPOSALS = 1024, PROPOSAL_OVERHEAD = 64, UNPARK_MS = 1000 };

/* A follower has at most this much, and one more command, in flight to the leader. The rest stays queued.
 * Without the limit, a backlog would overflow the link's send queue and be encoded again for every resend. */
enum { STREAM_BYTES_MAX = 4 * 1024 * 1024 };

/* A message is filled up to its batch size, and then takes one more command. */
_Static_assert(LARGE_COMMAND_ARGS_MAX + PROPOSAL_OVERHEAD <= RAFT_PAYLOAD_MAX,
               "a command must fit into an entry");
_Static_assert(FRAME_BYTES + LARGE_COMMAND_ARGS_MAX < PEERS_FRAME_MAX, "proposals must fit into a frame");
_Static_assert(APPEND_BYTES_MAX + LARGE_COMMAND_ARGS_MAX < PEERS_FRAME_MAX, "entries must fit into a frame");

void proposals_open(struct node *node)
{
    node->request.proposals.own_number = COMMAND_OWN;
}

static void add(struct node *node, struct proposal *proposal, bool admitted)
{
    node->request.proposals.count++;
    if (admitted) CHAIN_APPEND(&node->request.proposals.queued, proposal, link);
}

/* Returns the call's guard, with the caller added if access control or the journal needs it. Returns NULL
 * if the command needs no guard. */
static const void *guard_of(const struct node *node, struct call *call)
{
    bool wanted =
        call->work.caller && (node->request.authorization.needs_callers || call->work.caller->request.size);
    bool is_unverified = anonymous_calls_need_mark(node, call);
    if (!wanted && !is_unverified) return call->work.guard;
    struct guarded_args *guard = arena_alloc(&call->arena, sizeof *guard);
    struct operation_item *item = arena_alloc(&call->arena, sizeof *item);
    *item = (struct operation_item){call->work.operation, call->work.args};
    if (call->work.guard)
        *guard = *(const struct guarded_args *)call->work.guard;
    else
        guard->operation = (struct list){item, 1};
    if (wanted) guard->by = call->work.caller;
    guard->is_unverified = is_unverified;
    return guard;
}

void proposals_add_call(struct node *node, struct call *call)
{
    struct proposal *proposal = arena_alloc(&call->arena, sizeof *proposal);
    const void *guard = guard_of(node, call);
    *proposal = (struct proposal){.operation = guard ? operation_guarded : call->work.operation,
                                  .args = guard ? guard : call->work.args,
                                  .call = call,
                                  .number = call->number};
    if (!command_fits(proposal->operation, proposal->args, &call->arena)) {
        pending_refuse(node->pending, call, OUTCOME_BODY_TOO_LARGE,
                       "the request is too large for one log entry; split it into smaller requests");
        return;
    }
    link_window_refresh(node);
    if (link_window_is_too_late(node, call)) {
        pending_overloaded(node->pending, call, RESOURCE_LINK_WINDOW);
        return;
    }
    pending_add(node->pending, call);
    add(node, proposal, admission_request(node, &proposal->ticket, call));
}

void proposals_add_own(struct node *node, const struct operation *operation, const void *args)
{
    struct proposal *proposal = memory_new(sizeof *proposal);
    proposal->operation = operation;
    proposal->args = record_copy(operation->args, args, &proposal->arena, NULL, NULL);
    proposal->number = ++node->request.proposals.own_number;
    add(node, proposal, true);
}

/* Removes a queued or sent proposal. The proposal of a call is freed later, with the call. */
static void drop(struct node *node, struct proposal *proposal)
{
    CHAIN_REMOVE(proposal->term ? &node->request.proposals.sent : &node->request.proposals.queued, proposal,
                 link);
    node->request.proposals.count--;
    node->request.proposals.stream_bytes -= proposal->bytes;
    if (proposal->term) map_remove(&node->request.proposals.by_number, proposal->number);
    if (proposal->call) {
        admission_end(node, &proposal->ticket);
        return;
    }
    arena_free(&proposal->arena);
    free(proposal);
}

static void queue_again(struct node *node, struct proposal *proposal, struct proposal *after)
{
    CHAIN_REMOVE(&node->request.proposals.sent, proposal, link);
    map_remove(&node->request.proposals.by_number, proposal->number);
    node->request.proposals.stream_bytes -= proposal->bytes;
    proposal->term = proposal->bytes = 0;
    CHAIN_INSERT(&node->request.proposals.queued, after, proposal, link);
}

/* Fails a proposal that is not in the log or whose outcome is unknown. A command of the node itself is
 * queued again instead. */
static void fail_proposal(struct node *node, struct proposal *proposal, enum outcome outcome,
                          const char *detail)
{
    uint64_t number = proposal->number;
    if (!proposal->call) {
        queue_again(node, proposal, node->request.proposals.queued.last);
        return;
    }
    drop(node, proposal);
    CHECK(pending_end(node->pending, number, outcome, detail));
}

/* --- suspended commands --- */

/* A release on behalf of a client that has gone must still happen when the suspension ends. The node's other commands are
 * reports, which would be outdated by then. */
static void suspend_proposal(struct node *node, struct proposal *proposal, const char *detail)
{
    struct proposals *proposals = &node->request.proposals;
    if (proposal->call) {
        fail_proposal(node, proposal, OUTCOME_OPERATION_SUSPENDED, detail);
    } else if (!proposal->operation->may || proposals->parked_count >= resource_limit(RESOURCE_PROPOSALS)) {
        drop(node, proposal);
    } else {
        if (proposal->term) queue_again(node, proposal, NULL);
        CHAIN_REMOVE(&proposals->queued, proposal, link);
        CHAIN_APPEND(&proposals->parked, proposal, link);
        proposals->count--;
        proposals->parked_count++;
    }
}

static void unpark(struct node *node, size_t count)
{
    struct proposals *proposals = &node->request.proposals;
    for (; count && proposals->parked.first; count--) {
        struct proposal *proposal = proposals->parked.first;
        CHAIN_REMOVE(&proposals->parked, proposal, link);
        proposals->parked_count--;
        add(node, proposal, true);
    }
    proposals->unpark_ms = node->now_ms + UNPARK_MS;
}

/* --- admission --- */

static struct proposal *proposal_of(struct ticket *ticket)
{
    return CONTAINER_OF(ticket, struct proposal, ticket);
}

static void reject(struct node *node, struct ticket *ticket, enum resource resource)
{
    ticket->call->response.resource = resource;
    fail_proposal(node, proposal_of(ticket), OUTCOME_OVERLOADED,
                  ticket->waiter.waits
                      ? "this node has no memory left for so large a response; retry later, or with "
                        "fewer writes in one batch or connection"
                      : resource_table[resource].message);
}

/* `refusal` is a result of refusal_of_leader. */
static void fail_refused(struct node *node, struct proposal *proposal, enum outcome refusal,
                         const char *shortage)
{
    if (refusal == OUTCOME_STORAGE_FULL)
        fail_proposal(node, proposal, OUTCOME_STORAGE_FULL, shortage);
    else if (refusal == OUTCOME_OPERATION_SUSPENDED)
        suspend_proposal(node, proposal, SUSPENDED_AT_LEADER_DETAIL);
    else if (refusal == OUTCOME_OVERLOADED && proposal->call)
        reject(node, &proposal->ticket, RESOURCE_LEASES);
}

static void queue_admitted(struct node *node)
{
    link_window_sample(node);
    for (struct ticket *ticket; (ticket = admission_next(node));) {
        CHAIN_APPEND(&node->request.proposals.queued, proposal_of(ticket), link);
        if (link_window_is_too_late(node, ticket->call)) reject(node, ticket, RESOURCE_LINK_WINDOW);
    }
    for (struct ticket *ticket; (ticket = admission_excess(node));) {
        CHAIN_APPEND(&node->request.proposals.queued, proposal_of(ticket), link);
        reject(node, ticket, RESOURCE_WRITE_QUEUE);
    }
}

/* Queues the commands that await admission, when all queued commands are about to be discarded. */
static void queue_waiting(struct node *node)
{
    for (struct ticket *ticket; (ticket = admission_take_any(node));)
        CHAIN_APPEND(&node->request.proposals.queued, proposal_of(ticket), link);
}

/* --- sending --- */

static void mark_sent(struct node *node, struct proposal *proposal, uint64_t term, uint64_t position)
{
    CHAIN_REMOVE(&node->request.proposals.queued, proposal, link);
    proposal->term = term;
    proposal->position = position;
    proposal->session = node->request.session.id;
    CHAIN_APPEND(&node->request.proposals.sent, proposal, link);
    map_put(&node->request.proposals.by_number, proposal->number, proposal);
    if (proposal->call) pending_sent(node->pending, proposal->number, node->request.session.id);
}

static void count_in_stream(struct node *node, struct proposal *proposal, size_t sent_bytes)
{
    proposal->bytes = sent_bytes;
    node->request.proposals.stream_bytes += sent_bytes;
}

/* The node's own commands may enter a full stream, because a marker may be needed to empty it. */
static bool stream_takes_next(const struct proposals *proposals)
{
    const struct proposal *next = proposals->queued.first;
    return next && (proposals->stream_bytes < STREAM_BYTES_MAX || !next->call);
}

/* The commands that are proposed between two writes must fit into one frame of the log. The rest stay
 * queued. */
static bool batch_is_full(const struct node *node)
{
    return node->request.proposals.proposed_bytes - node->disk.saving.proposed_bytes_seen >=
           PROPOSED_BYTES_MAX;
}

/* Removes the next commands that are suspended, or that have timed out and could overwrite what their clients
 * have written since. Returns whether a command can then be sent. Until its timeout, a command is sent even without a client,
 * which may have released a lock and exited. */
static bool has_next_to_send(struct node *node)
{
    const struct proposals *proposals = &node->request.proposals;
    while (stream_takes_next(proposals)) {
        struct proposal *next = proposals->queued.first;
        const struct call *call = next->call;
        if (suspension_covers(node, next->operation, next->args)) {
            suspend_proposal(node, next, "this node has just suspended an operation of this request");
            continue;
        }
        if (!call || node->now_ms < call->work.arrived_ms + CALL_TIMEOUT_MS || !call->abandoned) return true;
        fail_proposal(node, next, OUTCOME_NO_LEADER, "");
    }
    return false;
}

static void propose_here(struct node *node)
{
    struct proposals *proposals = &node->request.proposals;
    while (has_next_to_send(node) && !batch_is_full(node) && !raft_transferring(node->raft)) {
        struct proposal *proposal = proposals->queued.first;
        const char *shortage = NULL;
        enum outcome refusal = proposal->call
                                   ? refusal_of_leader(node, proposal->operation, proposal->args, &shortage)
                                   : OUTCOME_OK;
        if (refusal != OUTCOME_OK) {
            fail_refused(node, proposal, refusal, shortage);
            continue;
        }
        if (!space_admits(node, proposal->operation, proposal->args)) return;
        mark_sent(node, proposal, node->leader.term, 0);
        CHECK(node_propose(node, proposal->operation, proposal->args, node->request.session.id,
                           proposal->number));
        proposals->proposed_bytes += node->payload.size + PROPOSAL_OVERHEAD;
    }
}

/* Moves the next queued proposal to the stream and returns it, or returns NULL if none can move. */
static struct proposal *extend_stream(struct node *node)
{
    struct proposals *proposals = &node->request.proposals;
    if (!has_next_to_send(node)) return NULL;
    mark_sent(node, proposals->queued.first, proposals->term, proposals->next++);
    return proposals->sent.last;
}

/* Sends one frame with the proposals from `from` on that are consecutive in this node's stream, and
 * returns the proposal after them. With `first_time`, queued proposals join the stream as they are needed. */
static struct proposal *send_frame(struct node *node, struct proposal *from, bool first_time)
{
    struct proposals *proposals = &node->request.proposals;
    struct wire_proposal items[FRAME_PROPOSALS];
    struct wire_propose propose = {.term = proposals->term,
                                   .session = proposals->session,
                                   .first = from->position,
                                   .proposals = {items, 0}};
    size_t bytes = 0;
    while (from && propose.proposals.count < FRAME_PROPOSALS && bytes < FRAME_BYTES &&
           from->position == propose.first + propose.proposals.count) {
        struct slice args = node_encode_args(node, from->operation, from->args);
        items[propose.proposals.count++] = (struct wire_proposal){from->operation->code, from->number, args};
        bytes += args.size + PROPOSAL_OVERHEAD;
        if (first_time) count_in_stream(node, from, args.size + PROPOSAL_OVERHEAD);
        from = first_time ? extend_stream(node) : from->link.next;
    }
    node_send(node, node->status.leader, WIRE_PROPOSE, &propose);
    return from;
}

static void resend_from(struct node *node, uint64_t position)
{
    struct proposals *proposals = &node->request.proposals;
    struct proposal *at = proposals->sent.first;
    while (at &&
           (at->term != proposals->term || at->session != proposals->session || at->position < position))
        at = at->link.next;
    while (at) at = send_frame(node, at, false);
    proposals->activity_ms = node->now_ms;
}

static bool stream_has_unapplied(const struct proposals *proposals)
{
    const struct proposal *last = proposals->sent.last;
    return last && last->term == proposals->term && last->position;
}

/* Queues a command that changes nothing. Once it is applied, the outcome of all earlier commands of the
 * stream is known. */
static void add_marker(struct node *node)
{
    struct wait_cancel_args nothing = {node->request.session.id >> LEASE_ENTRY_BITS, END_TIMEOUT, false};
    proposals_add_own(node, operation_wait_cancel, &nothing);
    struct proposal *marker = node->request.proposals.queued.last;
    CHAIN_REMOVE(&node->request.proposals.queued, marker, link);
    /* It goes before the commands that wait for capacity in the stream. */
    CHAIN_PREPEND(&node->request.proposals.queued, marker, link);
}

/* If the stream has made no progress for a while, a frame may have been lost. This sends an empty
 * frame, to which the leader replies with its position if there is a gap. */
static void probe_leader(struct node *node)
{
    struct proposals *proposals = &node->request.proposals;
    if (!stream_has_unapplied(proposals) || proposals->term != node->status.term ||
        node->now_ms < proposals->activity_ms + 2 * node->settings.heartbeat_ms)
        return;
    struct wire_propose probe = {
        .term = proposals->term, .session = proposals->session, .first = proposals->next};
    node_send(node, node->status.leader, WIRE_PROPOSE, &probe);
    proposals->activity_ms = node->now_ms;
    const struct call *last = proposals->sent.last->call;
    if (last && node->now_ms >= last->work.arrived_ms + node_hold_ms(node)) add_marker(node);
}

static void send_to_leader(struct node *node)
{
    struct proposals *proposals = &node->request.proposals;
    if (proposals->term != node->status.term || proposals->session != node->request.session.id) {
        proposals->term = node->status.term;
        proposals->session = node->request.session.id;
        proposals->next = 1;
    }
    if (!has_next_to_send(node)) return;
    proposals->activity_ms = node->now_ms;
    presence_announce(node);
    for (struct proposal *at = extend_stream(node); at;) at = send_frame(node, at, true);
}

/* The leader accepts no more commands from an earlier session, but entries that it has already accepted
 * may still arrive here. After a timeout, the outcome of the remaining commands is reported as unknown. */
static void fail_old_sessions(struct node *node)
{
    const struct proposals *proposals = &node->request.proposals;
    if (node->now_ms < node->request.session.since_ms + node_hold_ms(node)) return;
    while (proposals->sent.first && proposals->sent.first->session != node->request.session.id)
        fail_proposal(node, proposals->sent.first, OUTCOME_OUTCOME_UNKNOWN, "");
}

void proposals_send(struct node *node)
{
    if (node->now_ms >= node->request.proposals.unpark_ms) unpark(node, FRAME_PROPOSALS);
    queue_admitted(node);
    if (batching_postpones(node)) return;
    if (!node_open_term(node)) return;
    if (!node->request.session.id) {
        if (session_is_late(node)) proposals_refuse(node, OUTCOME_STARTING, NO_SESSION_DETAIL, false);
        return;
    }
    fail_old_sessions(node);
    if (node->leader.term) {
        propose_here(node);
        return;
    }
    send_to_leader(node);
    probe_leader(node);
}

bool proposals_idle(const struct node *node)
{
    if (admission_has_next(node)) return false;
    bool has_next = stream_takes_next(&node->request.proposals);
    return !has_next || !node->request.session.id || !node_open_term(node) || raft_transferring(node->raft) ||
           batching_until_ms(node) || batch_is_full(node) || space_delays_commands(node);
}

uint64_t proposals_next_ms(const struct node *node)
{
    const struct proposals *proposals = &node->request.proposals;
    if (batching_until_ms(node)) return batching_until_ms(node);
    bool probes = !node->leader.term && node_open_term(node) && stream_has_unapplied(proposals);
    return probes ? proposals->activity_ms + 2 * node->settings.heartbeat_ms : UINT64_MAX;
}

/* --- the outcome of sent commands --- */

static void fail_rejected_before(struct node *node, const struct proposal *applied)
{
    struct proposal *at = applied->link.previous, *before;
    for (; at && at->position && at->term == applied->term && at->session == applied->session; at = before) {
        before = at->link.previous;
        fail_proposal(
            node, at, OUTCOME_NODE_UNAVAILABLE,
            "the Raft leader has rejected the request, and its reason did not reach this node; retry");
    }
}

void proposals_measured(struct node *node, uint64_t origin, uint64_t number, uint64_t took_us)
{
    struct proposal *proposal = number ? map_get(&node->request.proposals.by_number, number) : NULL;
    if (proposal && proposal->call && proposal->session == origin)
        admission_measured(node, &proposal->ticket, took_us);
}

void proposals_applied(struct node *node, uint64_t origin, uint64_t number)
{
    struct proposal *proposal = number ? map_get(&node->request.proposals.by_number, number) : NULL;
    if (!proposal || proposal->session != origin) return;
    node->request.proposals.activity_ms = node->now_ms;
    if (proposal->call) link_window_applied(node, &proposal->ticket);
    if (proposal->position) fail_rejected_before(node, proposal);
    drop(node, proposal);
}

/* Entries of earlier terms that are not applied by now never will be. The commands that were sent in those
 * terms are proposed again, before the queued ones. */
void proposals_term_applied(struct node *node, uint64_t term)
{
    struct proposal *after = NULL;
    CHAIN_EACH (proposal, &node->request.proposals.sent, link) {
        if (proposal->term >= term) break;
        queue_again(node, proposal, after);
        after = proposal;
    }
}

void proposals_refuse(struct node *node, enum outcome outcome, const char *detail, bool all)
{
    if (all) queue_waiting(node);
    CHAIN_EACH (at, &node->request.proposals.queued, link)
        if (at->call && (all || node->now_ms >= at->call->work.arrived_ms + node_hold_ms(node)))
            fail_proposal(node, at, outcome, detail);
}

void proposals_forget_sent(struct node *node)
{
    CHAIN_EACH (proposal, &node->request.proposals.sent, link)
        fail_proposal(node, proposal, OUTCOME_OUTCOME_UNKNOWN, "");
}

/* A marker takes each command's position, because the same leader may return and would wait at a gap. One more
 * marker follows, because the leader may already have the original commands. */
void proposals_withdraw_sent(struct node *node)
{
    struct proposals *proposals = &node->request.proposals;
    CHAIN_EACH (proposal, &proposals->sent, link) {
        if (!proposal->call) continue;
        if (proposal->position && proposal->session == node->request.session.id) {
            add_marker(node);
            struct proposal *marker = proposals->queued.first;
            mark_sent(node, marker, proposal->term, proposal->position);
            CHAIN_REMOVE(&proposals->sent, marker, link);
            CHAIN_INSERT(&proposals->sent, proposal, marker, link);
        }
        fail_proposal(node, proposal, OUTCOME_OUTCOME_UNKNOWN, "");
    }
    if (proposals->sent.first) add_marker(node);
}

void proposals_free(struct node *node)
{
    unpark(node, SIZE_MAX);
    queue_waiting(node);
    CHAIN_EACH (proposal, &node->request.proposals.queued, link) drop(node, proposal);
    CHAIN_EACH (proposal, &node->request.proposals.sent, link) drop(node, proposal);
    map_free(&node->request.proposals.by_number);
    admission_free(node);
    batching_free(node);
}

/* --- the leader's replies --- */

void proposals_expected(struct node *node, const struct wire_expect *expect)
{
    const struct proposals *proposals = &node->request.proposals;
    bool mine = expect->session == proposals->session || expect->session == 0;
    if (node->leader.term || expect->term != proposals->term || expect->term != node->status.term || !mine)
        return;
    /* The commands may still be on their way. If they were lost, the next probe shows the gap again. */
    if (expect->next < proposals->next && !peers_is_busy(node->peers, node->status.leader, PEER_BULK))
        resend_from(node, expect->next);
}

void proposals_refused(struct node *node, const struct wire_refuse *refuse)
{
    struct proposal *proposal = map_get(&node->request.proposals.by_number, refuse->number);
    if (!proposal || proposal->session != refuse->session) return;
    if (proposal->term != refuse->term) return;
    fail_refused(node, proposal, (enum outcome)refuse->outcome, SPACE_LEADER_DETAIL);
}
