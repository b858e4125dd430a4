/* See read_index.h. Sending a request twice is harmless, so a follower repeats a request that a probe has
 * overtaken (loss_probe.h).
 *
 * Renewals follow steps 2 and 3 in lib/coord/lease/README.md. Their conditions are checked again
 * after the round. */
#include "coordd/node/request/read_index.h"

#include "base/min_max.h"
#include "base/check.h"
#include "base/memory.h"
#include "coord/access/access.h"
#include "coord/coord.h"
#include "coord/primitive/group/heartbeats.h"
#include "coord/lease/lease.h"
#include "coord/lease/lease_clock.h"
#include "coordd/node/cluster/distance.h"
#include "coordd/node/context.h"
#include "coordd/node/leader/lease_handoff.h"
#include "coordd/node/request/authorize.h"
#include "coordd/node/request/delegation.h"
#include "coordd/node/request/jwt_callers.h"
#include "coordd/node/request/pending.h"
#include "coordd/node/request/postponed.h"
#include "coordd/node/request/reads.h"
#include "coordd/node/request/renewals.h"
#include "coordd/node/request/session.h"
#include "coordd/node/time/entry_time.h"
#include "coordd/peers/peers.h"
#include "coordd/watch/watch.h"

#include <stdlib.h>

_Static_assert(FORWARDED_RESULT_MAX + 64 * 1024 <= PEERS_FRAME_MAX, "a result must fit into a frame");
/* This bit distinguishes the numbers of these forwarded calls from those of cluster/cluster_request.c. */
#define FORWARDED_BIT (UINT64_C(1) << 62)

void read_index_open(struct node *node, uint64_t last_number)
{
    node->request.read_index.last_number = last_number;
}

/* Gives the request a new number, so that a late reply to the earlier attempt is ignored. That reply may
 * be about different leases or times. */
static void reset_request(struct read_index *read_index, struct read_request *request)
{
    map_remove(&read_index->by_number, request->number);
    request->number = ++read_index->last_number;
    request->round = request->sent_ms = 0;
    request->confirmed = request->delegated = false;
    request->answer = NULL;
    request->answer_bytes = 0;
}

static struct read_request *add(struct node *node, enum read_request_kind kind)
{
    struct read_request *request = memory_new(sizeof *request);
    request->kind = kind;
    request->number = ++node->request.read_index.last_number;
    request->arrived_ms = node->now_ms;
    CHAIN_APPEND(&node->request.read_index.requests, request, link);
    return request;
}

static void discard(struct node *node, struct read_request *request)
{
    if (node->request.read_index.holds_back) node_run_again(node);
    CHAIN_REMOVE(&node->request.read_index.requests, request, link);
    map_remove(&node->request.read_index.by_number, request->number);
    arena_free(&request->call_arena);
    arena_free(&request->arena);
    free(request);
}

void read_index_add_call(struct node *node, struct call *call)
{
    struct read_request *request = add(node, READ_CALL);
    call->work.wait = CALL_AWAITS_READ_ROUND;
    request->call = call;
    request->arrived_ms = call->work.arrived_ms;
}

void read_index_renew_session(struct node *node)
{
    add(node, READ_SESSION);
}

static void begin_apply(struct node *node, struct apply *apply)
{
    struct state_mark mark = state_mark(node->contents.state);
    apply_begin(apply, node->rows, &node->arena, node->apply.index, mark.term, node_read_time_ms(node));
}

/* Whether only the leader can run the query, regardless of which node has the client. */
static bool is_for_leader(const struct read_request *request)
{
    return request->kind == READ_REMOTE_CALL ||
           (request->kind == READ_CALL && !request->call->work.needs_fresh_check &&
            (request->call->work.operation->flags & OPERATION_AT_LEADER));
}

/* --- sending requests to the leader --- */

static void set_leases(struct read_request *request, const uint64_t *leases, size_t count, bool renews)
{
    arena_reset(&request->arena);
    request->renews = renews;
    request->count = count;
    request->notes = NULL;
    request->leases = arena_alloc(&request->arena, count * sizeof *request->leases);
    request->remaining_ms = arena_alloc(&request->arena, count * sizeof *request->remaining_ms);
    if (count) memcpy(request->leases, leases, count * sizeof *leases);
}

static void set_notes(struct read_request *request, const struct slice *notes)
{
    request->notes = arena_alloc(&request->arena, request->count * sizeof *request->notes);
    for (size_t i = 0; i < request->count; i++) request->notes[i] = arena_copy(&request->arena, notes[i]);
}

static void set_renewals(struct read_request *request, const struct apply *apply)
{
    uint64_t *leases = arena_alloc(apply->arena, apply->renewal_count * sizeof *leases);
    struct slice *notes = arena_alloc(apply->arena, apply->renewal_count * sizeof *notes);
    bool notes_any = false;
    for (size_t i = 0; i < apply->renewal_count; i++) {
        leases[i] = apply->renewals[i].lease;
        notes[i] = apply->renewals[i].note;
        notes_any |= notes[i].size > 0;
    }
    set_leases(request, leases, apply->renewal_count, true);
    if (notes_any) set_notes(request, notes);
}

static void prepare_call(struct node *node, struct read_request *request)
{
    struct apply apply;
    bool behind = node->now_ms < node->request.read_index.delegates_until_ms ||
                  node->status.commit_heard > node->status.last_index;
    set_leases(request, NULL, 0, false);
    request->delegated = behind && delegation_is_possible(node, request);
    /* Older rows may still admit a revoked credential, which must not keep its leases alive. */
    if (request->delegated || node->apply.index < request->denied_at) return;
    if (renewals_has_call(request)) {
        begin_apply(node, &apply);
        renewals_collect(node, request->call, &apply);
        if (!apply.answers.first) set_renewals(request, &apply);
    } else if (call_is_read(request->call) && !request->call->work.needs_fresh_check &&
               !is_for_leader(request) && known_ttls_may_predict(node) &&
               reads_preview(node, request->call, &apply)) {
        struct list leases = known_ttls_predict(node, apply.answers.first);
        set_leases(request, leases.items, leases.count, false);
    }
    arena_reset(&node->arena);
}

/* Determines the request's leases from this node's rows. These may be stale, so the leases are checked
 * again after the reply. */
static void prepare(struct node *node, struct read_request *request)
{
    switch (request->kind) {
    case READ_SESSION:
        set_leases(request, &(uint64_t){node->request.session.id}, 1, true);
        break;
    case READ_UNRESOLVED:
        set_leases(request, request->unresolved->leases, request->unresolved->count, false);
        break;
    case READ_CALL:
    case READ_REMOTE_RENEWAL:
        prepare_call(node, request);
        break;
    case READ_REMOTE:
    case READ_REMOTE_CALL:
        break;
    }
}

static size_t expected_response_bytes(const struct node *node)
{
    size_t bytes = node->request.read_index.response_bytes;
    return bytes ? bytes : FORWARDED_RESULT_MAX / 4;
}

static void forward(struct node *node, struct read_request *request)
{
    const struct call *call = request->call;
    if (!request->answer_bytes) request->answer_bytes = expected_response_bytes(node);
    struct slice args = node_encode_args(node, call->work.operation, call->work.args);
    struct wire_call wire = {
        .number = request->number | FORWARDED_BIT, .code = call->work.operation->code, .args = args};
    node_send(node, node->status.leader, WIRE_CALL, &wire);
}

/* A probe can also overtake a request that the leader has postponed, so the attempts keep a distance. It doubles
 * for a large request. */
static uint64_t resend_at_ms(const struct node *node, const struct read_request *request)
{
    uint64_t pause_ms = 4 * node->settings.heartbeat_ms + 2 * distance_to_peer_ms(node, node->status.leader);
    bool large = renewals_is_batch(request) || request->count * sizeof *request->leases >= BATCH_BYTES_MIN;
    return request->sent_ms + pause_ms + (large ? request->sent_ms - request->first_sent_ms : 0);
}

static void send_to_leader(struct node *node, struct read_request *request)
{
    struct wire_read_index wire = {request->number,
                                   request->renews,
                                   {request->leases, request->count},
                                   {request->notes, request->notes ? request->count : 0}};
    map_put(&node->request.read_index.by_number, request->number, request);
    if (!request->sent_ms) request->first_sent_ms = node->now_ms;
    request->sent_ms = node->now_ms;
    request->resend_ms = resend_at_ms(node, request);
    if (is_for_leader(request))
        forward(node, request);
    else if (request->delegated)
        delegation_send(node, request);
    else
        node_send(node, node->status.leader, WIRE_READ_INDEX, &wire);
}

/* Returns when a confirmed renewal that still waits for entries is to be delegated, or UINT64_MAX. */
static uint64_t delegate_at_ms(const struct node *node, const struct read_request *request)
{
    bool waits = request->confirmed && !request->delegated && node->apply.index < request->index;
    return waits && delegation_is_possible(node, request) ? request->confirmed_ms + DELEGATION_WAIT_MS
                                                          : UINT64_MAX;
}

static void delegate_if_due(struct node *node, struct read_request *request)
{
    if (node->now_ms < delegate_at_ms(node, request)) return;
    node->request.read_index.delegates_until_ms = node->now_ms + DELEGATION_MS;
    request->counted = request->renews;
    reset_request(&node->request.read_index, request);
}

/* A single node has no followers to announce renewals to, so it does not look up their leases in advance. */
static void open_round(struct node *node, struct read_request *request)
{
    bool renewal = renewals_has_call(request);
    request->round = raft_read(node->raft);
    request->index = raft_committed(node->raft);
    if ((renewal || request->kind == READ_SESSION) && !node_is_alone(node)) prepare(node, request);
    if (request->renews) renewals_announce(node, request);
}

/* Returns how many forwarded queries may be outstanding, so that their responses fit into the link's queue. */
static size_t forwarded_max(struct node *node)
{
    return node_is_crowded(node) ? 0 : 1 + FORWARDED_RESULT_MAX / expected_response_bytes(node);
}

void read_index_send(struct node *node)
{
    size_t forwarded = 0, window_bytes = 0;
    renewals_review_pause(node);
    node->request.read_index.holds_back = node->request.renewals.pause_until_ms;
    if (!node_open_term(node)) return;
    if (!node->leader.term) known_ttls_turn(node);
    CHAIN_EACH (request, &node->request.read_index.requests, link) {
        delegate_if_due(node, request);
        bool begins = renewals_may_begin(node, request, &window_bytes);
        if (window_bytes >= BATCH_WINDOW_BYTES) node->request.read_index.holds_back = true;
        if (node->leader.term) {
            if (begins) open_round(node, request);
        } else if (is_for_leader(request) && forwarded++ >= forwarded_max(node) && !request->sent_ms) {
            node->request.read_index.holds_back = true;
        } else if (!request->confirmed && !request->from) {
            if (begins) prepare(node, request);
            if (begins || (request->sent_ms && loss_probe_check(node, request->sent_ms) &&
                           node->now_ms >= request->resend_ms))
                send_to_leader(node, request);
        }
    }
}

void read_index_restart(struct node *node)
{
    CHAIN_EACH (request, &node->request.read_index.requests, link) {
        reset_request(&node->request.read_index, request);
        if (request->from)
            discard(node, request); /* The follower will send the request to the next leader. */
    }
}

void read_index_receive_reply(struct node *node, const struct wire_read_index_reply *reply)
{
    struct read_request *request = map_get(&node->request.read_index.by_number, reply->number);
    loss_probe_receive(node, reply->number);
    if (!request || is_for_leader(request) || node->leader.term ||
        reply->remaining_ms.count != request->count)
        return;
    map_remove(&node->request.read_index.by_number, request->number);
    request->confirmed = true;
    request->index = reply->index;
    request->confirmed_ms = node->request.read_index.replied_ms = node->now_ms;
    if (request->kind == READ_CALL && !request->renews)
        known_ttls_receive(node, &(struct wire_ttls){node->request.session.id,
                                                     request->first_sent_ms,
                                                     reply->index,
                                                     {request->leases, request->count},
                                                     reply->remaining_ms});
    request->time_ms = reply->time_ms;
    if (reply->time_ms) entry_time_limit(node, reply->time_ms + node->saved_ms - request->first_sent_ms);
    if (request->count)
        memcpy(request->remaining_ms, reply->remaining_ms.items,
               request->count * sizeof *request->remaining_ms);
}

/* Returns false if the leader's response is invalid. */
static bool take_answer(struct node *node, struct read_request *request, const struct wire_answer *wire)
{
    if (!outcome_exists(wire->outcome)) return false;
    struct call *call = request->call;
    const struct record *shape = wire->shape == WIRE_RESULT    ? call->work.operation->result
                                 : wire->shape == WIRE_REFUSAL ? call->work.operation->refusal
                                                               : NULL;
    void *data = shape ? arena_alloc(&request->call_arena, shape->size) : NULL;
    struct slice bytes = arena_copy(&request->call_arena, wire->data);
    if (shape && !record_decode(shape, data, bytes, &request->call_arena)) return false;
    map_remove(&node->request.read_index.by_number, request->number);
    request->answer = arena_alloc(&request->call_arena, sizeof *request->answer);
    *request->answer = (struct answer){.outcome = (enum outcome)wire->outcome,
                                       .shape = shape,
                                       .data = data,
                                       .detail = arena_copy(&request->call_arena, wire->detail)};
    request->confirmed = true;
    request->index = wire->revision;
    node->request.read_index.replied_ms = node->now_ms;
    return true;
}

void read_index_receive_renewed(struct node *node, const struct wire_renewed *wire)
{
    struct read_request *request = map_get(&node->request.read_index.by_number, wire->answer.number);
    if (!request || !request->delegated || wire->leases.count != wire->remaining_ms.count) return;
    if (!wire->answer.outcome || !take_answer(node, request, &wire->answer)) {
        request->declined = true;
        request->denied_at = wire->answer.revision;
        reset_request(&node->request.read_index, request);
        return;
    }
    set_leases(request, wire->leases.items, wire->leases.count, false);
    if (request->count)
        memcpy(request->remaining_ms, wire->remaining_ms.items,
               request->count * sizeof *request->remaining_ms);
}

static bool has_room_for_response(struct node *node)
{
    size_t bytes = 0;
    CHAIN_EACH (request, &node->request.read_index.requests, link)
        if (request->answer) bytes += request->answer_bytes;
    return bytes < FORWARDED_RESULT_MAX && !node_is_crowded(node);
}

/* After small responses, the window admits hundreds of queries. If theirs turn out to be large, those that find no
 * room are discarded, and the queries are sent again through the corrected window. */
bool read_index_receive_response(struct node *node, const struct wire_answer *wire)
{
    if (!(wire->number & FORWARDED_BIT)) return false;
    struct read_request *request =
        map_get(&node->request.read_index.by_number, wire->number & ~FORWARDED_BIT);
    if (!request || !is_for_leader(request) || node->leader.term) return true;
    size_t decayed = node->request.read_index.response_bytes * 7 / 8, size = wire->data.size + 8192;
    node->request.read_index.response_bytes = size > decayed ? size : decayed;
    if (size > 2 * request->answer_bytes && !has_room_for_response(node))
        reset_request(&node->request.read_index, request);
    else if (take_answer(node, request, wire))
        request->answer_bytes = size;
    return true;
}

/* Subtracts the time since the request was first sent from the TTLs that the leader reported. A live lease
 * keeps at least 1 ms, because 0 would mean that its renewal failed. */
static void age_remaining_ttls(const struct node *node, struct read_request *request)
{
    uint64_t since_ms = node->saved_ms - request->first_sent_ms;
    for (size_t i = 0; i < request->count; i++) {
        uint64_t ttl_ms = request->remaining_ms[i];
        request->remaining_ms[i] = ttl_ms == 0 ? 0 : ttl_ms > since_ms + 1 ? ttl_ms - since_ms : 1;
    }
    request->first_sent_ms = node->saved_ms;
}

/* --- the leader's side --- */

/* The number of leases is not limited, because a transaction's response can name a hundred thousand. They
 * take less space in the request than in that response, so the request fits into a frame. */
void read_index_receive(struct node *node, uint64_t from, const struct wire_read_index *wire)
{
    if (!node->leader.term) return;
    struct read_request *request = add(node, READ_REMOTE);
    request->from = from;
    request->remote_number = wire->number;
    set_leases(request, wire->leases.items, wire->leases.count, wire->renews);
    if (wire->notes.count && wire->notes.count == wire->leases.count) set_notes(request, wire->notes.items);
}

void read_index_receive_renewal(struct node *node, uint64_t from, const struct wire_renew *wire)
{
    if (!node->leader.term) return;
    struct read_request *request = add(node, READ_REMOTE_RENEWAL);
    request->from = from;
    request->remote_number = wire->number;
    request->counted = wire->counted;
    request->call = delegation_decode(node, from, wire, &request->call_arena);
    if (!request->call) discard(node, request);
}

void read_index_receive_call(struct node *node, uint64_t from, const struct operation *operation,
                             const struct wire_call *wire)
{
    if (!node->leader.term || operation->kind != OPERATION_QUERY) return;
    if (reads_has_remote(node, from, wire->number)) return;
    CHAIN_EACH (request, &node->request.read_index.requests, link)
        if (request->kind == READ_REMOTE_CALL && request->from == from &&
            request->remote_number == wire->number)
            return;
    struct read_request *request = add(node, READ_REMOTE_CALL);
    void *args = arena_alloc(&request->arena, operation->args->size);
    request->from = from;
    request->remote_number = wire->number;
    request->operation = operation;
    request->args = args;
    if (!record_decode(operation->args, args, arena_copy(&request->arena, wire->args), &request->arena))
        request->operation = NULL;
}

/* --- responding to clients --- */

/* Rejects a min_revision that the leader has not reached either, instead of waiting for it. */
static bool refuse_revision(struct node *node, const struct read_request *request)
{
    uint64_t reached = node->leader.term ? node->status.last_index : request->index;
    struct answer answer = {.outcome = OUTCOME_MIN_REVISION_AHEAD};
    if (request->call->request.min_revision <= reached) return false;
    pending_reply(node->pending, request->call, &answer, node->apply.index);
    return true;
}

static void recheck_permission(struct node *node, struct call *call)
{
    if (authorize_reject(node, call)) return;
    call->work.needs_fresh_check = false;
    call->work.admitted = true;
    node_run_again(node);
    postponed_add(node, call); /* The call is submitted again in the next turn. */
}

static bool serve_renewal(struct node *node, struct read_request *request)
{
    struct apply apply;
    if (renewals_postpone(node, request, BATCH_COMPLETE)) return false;
    begin_apply(node, &apply);
    bool done = renewals_done(node, request, &apply);
    CHECK(!done || apply.answers.first);
    if (done && request->from) {
        delegation_respond(node, request, apply.answers.first);
    } else if (done && node->leader.term) {
        pending_reply(node->pending, request->call, apply.answers.first, node->apply.index);
    } else if (done) {
        renewals_reply(node, request, apply.answers.first);
    } else if (!node->leader.term) {
        reset_request(&node->request.read_index, request);
        node_run_again(node);
    }
    arena_reset(&node->arena);
    return done;
}

static bool serve_call(struct node *node, struct read_request *request)
{
    struct call *call = request->call;
    if (jwt_callers_retry(node, call)) return true;
    if (call->work.needs_fresh_check) {
        recheck_permission(node, call);
        return true;
    }
    if (call->work.operation->kind == OPERATION_RENEWAL) return serve_renewal(node, request);
    if (call->request.min_revision > node->apply.index) return refuse_revision(node, request);
    reads_add(node, call, true);
    return true;
}

static void deliver_forwarded_response(struct node *node, struct read_request *request)
{
    struct call *call = request->call;
    struct apply apply;
    struct answer answer;
    begin_apply(node, &apply);
    apply.caller = call->work.caller;
    bool admitted =
        /* The leader does not know the caller, so this node checks the permission. */
        access_admits(&apply, call->work.operation, call->work.args);
    if (admitted) CHAIN_APPEND(&apply.answers, request->answer, link);
    if (!admitted)
        pending_reply(node->pending, call, apply.answers.first, node->apply.index);
    else if (call->request.min_revision > request->index)
        pending_refuse(node->pending, call, OUTCOME_MIN_REVISION_AHEAD, "");
    else if (!watches_keep(node->watches, call, &apply, &answer))
        pending_reply(node->pending, call, &answer, request->index);
    arena_reset(&node->arena);
}

static bool serve_request(struct node *node, struct read_request *request)
{
    if (!node->leader.term && request->confirmed) age_remaining_ttls(node, request);
    if (request->delegated) {
        renewals_reply(node, request, request->answer);
        return true;
    }
    if (request->answer) {
        deliver_forwarded_response(node, request);
        return true;
    }
    switch (request->kind) {
    case READ_CALL:
        return serve_call(node, request);
    case READ_REMOTE_RENEWAL:
        return serve_renewal(node, request);
    case READ_REMOTE:
        return renewals_serve_remote(node, request);
    case READ_REMOTE_CALL:
        if (request->operation)
            reads_add_remote(node, request->from, request->remote_number, request->operation, request->args,
                             &request->arena);
        return true;
    case READ_SESSION:
        if (node->leader.term && !renewals_may_renew(node, request, 0, node->request.session.id))
            return false;
        if (node->leader.term &&
            lease_handoff_delays_renewal(node, node->request.session.id, request->arrived_ms))
            return false;
        if (node->leader.term &&
            lease_clock_renew(node->leases, node->request.session.id, request->arrived_ms))
            session_renewed(node, node->request.session.id, request->arrived_ms + SESSION_TTL_MS);
        if (!node->leader.term && request->remaining_ms[0])
            session_renewed(node, request->leases[0], node->saved_ms + request->remaining_ms[0]);
        return true;
    case READ_UNRESOLVED:
        for (size_t i = 0; node->leader.term && i < request->count; i++)
            request->remaining_ms[i] =
                lease_clock_remaining(node->leases, request->leases[i], node->saved_ms);
        pending_resolve(node->pending, request->unresolved, request->remaining_ms);
        return true;
    }
    return true;
}

/* The leader waits only for the entries that were committed when the round began. Later entries are concurrent
 * with the request, so a steady stream of writes cannot delay it. A response of the leader waits for the local state
 * too, because this node checks the permission. */
static bool is_ready(const struct node *node, const struct read_request *request)
{
    if (node->leader.term && is_for_leader(request) && !heartbeats_ready(node->heartbeats)) return false;
    bool confirmed = node->leader.term ? request->round && request->round <= raft_round_confirmed(node->raft)
                                       : request->confirmed;
    return confirmed && (request->delegated || node->apply.index >= request->index);
}

static bool resolve_from_known_ttls(struct node *node, struct read_request *request)
{
    if (request->kind != READ_UNRESOLVED || request->confirmed || node->leader.term ||
        !known_ttls_find(node, request->unresolved, request->remaining_ms))
        return false;
    pending_resolve(node->pending, request->unresolved, request->remaining_ms);
    return true;
}

static void take_unresolved(struct node *node)
{
    struct unresolved_chain all = pending_unresolved(node->pending);
    CHAIN_EACH (unresolved, &all, link) {
        struct read_request *request = add(node, READ_UNRESOLVED);
        request->unresolved = unresolved;
        set_leases(request, unresolved->leases, unresolved->count, false);
        if (resolve_from_known_ttls(node, request))
            discard(node, request);
        else
            node_run_again(node);
    }
}

void read_index_add_calls(struct node *node, struct call_chain calls)
{
    CHAIN_EACH (call, &calls, link) read_index_add_call(node, call);
    take_unresolved(node);
}

/* A change of the cluster names its member, so it must not run long after its client has given up: a different
 * node may have that name by then. Without a leader, read_index_reject ends the wait. */
static bool drop_overdue_change(struct node *node, const struct read_request *request)
{
    if (request->kind != READ_CALL || request->call->work.operation->kind != OPERATION_CLUSTER) return false;
    bool overdue = !node->leader.unknown_since_ms && node->now_ms >= request->arrived_ms + node_hold_ms(node);
    if (!overdue && !request->call->abandoned) return false;
    pending_refuse(node->pending, request->call, OUTCOME_STARTING, NO_SESSION_DETAIL);
    return true;
}

void read_index_respond(struct node *node)
{
    take_unresolved(node);
    CHAIN_EACH (request, &node->request.read_index.requests, link) {
        bool reads = request->kind == READ_CALL && call_is_read(request->call);
        bool dropped = reads ? reads_drop_abandoned(node, request->call) : drop_overdue_change(node, request);
        if (dropped || resolve_from_known_ttls(node, request) ||
            (is_ready(node, request) && serve_request(node, request)))
            discard(node, request);
    }
    take_unresolved(node);
}

/* --- timeouts --- */

/* A renewal fails after a third of its shortest TTL at the latest, so that the holder has time to react. */
static uint64_t give_up_ms(struct node *node, struct read_request *request)
{
    struct apply apply;
    struct lease_row row;
    uint64_t wait_ms = node_hold_ms(node);
    begin_apply(node, &apply);
    if (!request->renews) renewals_collect(node, request->call, &apply);
    for (size_t i = 0; i < (request->renews ? request->count : apply.renewal_count); i++) {
        uint64_t lease = request->renews ? request->leases[i] : apply.renewals[i].lease;
        if (lease_get(&apply, lease, &row) && row.ttl_ms / 3 < wait_ms) wait_ms = row.ttl_ms / 3;
    }
    arena_reset(&node->arena);
    return request->arrived_ms + wait_ms;
}

/* Such a batch waits as long as a command would, because finding its TTLs costs half as much as renewing them. */
static bool is_queued_batch(struct node *node, const struct read_request *request)
{
    return renewals_is_batch(request) && !request->round && !request->sent_ms && node_open_term(node);
}

static bool has_timed_out(struct node *node, struct read_request *request)
{
    if (request->kind != READ_CALL) return false;
    if (node->now_ms < request->arrived_ms + node->settings.heartbeat_ms) return false;
    if (request->call->work.operation->kind == OPERATION_RENEWAL) {
        if (is_queued_batch(node, request))
            return request->call->abandoned || node->now_ms >= request->arrived_ms + node_hold_ms(node);
        if (renewals_postpone(node, request, BATCH_COMPLETE)) return request->call->abandoned;
        if (!request->give_up_ms) request->give_up_ms = give_up_ms(node, request);
        return node->now_ms >= request->give_up_ms;
    }
    bool can_serve = !node->leader.unknown_since_ms && !session_is_late(node);
    return !can_serve && node->now_ms >= request->arrived_ms + node_hold_ms(node);
}

bool read_index_reject(struct node *node, enum outcome outcome, const char *detail, bool all)
{
    bool drops_hold = false;
    CHAIN_EACH (request, &node->request.read_index.requests, link) {
        bool calls = request->kind == READ_CALL || (all && request->kind == READ_UNRESOLVED);
        bool spared = outcome == OUTCOME_NODE_UNAVAILABLE && request->kind == READ_CALL &&
                      delegation_covers(node, request->call);
        if (!calls || !((all && !spared) || has_timed_out(node, request))) continue;
        struct call *call = request->kind == READ_CALL ? request->call : request->unresolved->call;
        drops_hold |= request->kind != READ_CALL && call->work.hold;
        if (request->kind != READ_CALL) /* The command was executed, so its response must not be a failure. */
            pending_refuse(node->pending, call, OUTCOME_OUTCOME_UNKNOWN, detail);
        else if (!all && is_queued_batch(node, request))
            pending_refuse(node->pending, call, OUTCOME_OVERLOADED,
                           "more batches of renewals are waiting than this node can serve in time");
        else
            pending_refuse(node->pending, call, outcome, detail);
        discard(node, request);
    }
    return drops_hold;
}

uint64_t read_index_next_ms(const struct node *node)
{
    uint64_t until_ms = UINT64_MAX;
    CHAIN_EACH (request, &node->request.read_index.requests, link) {
        if (!node->leader.term && request->sent_ms && !request->confirmed) {
            uint64_t probe_ms = loss_probe_due_ms(node, request->sent_ms);
            until_ms = lesser(until_ms, probe_ms ? probe_ms : request->resend_ms);
        }
        until_ms = lesser(until_ms, delegate_at_ms(node, request));
        if (request->kind != READ_CALL) continue;
        uint64_t check_ms = request->arrived_ms + node->settings.heartbeat_ms;
        if (node->now_ms < check_ms)
            until_ms = lesser(until_ms, check_ms);
        else
            until_ms = lesser(until_ms, request->give_up_ms ? request->give_up_ms
                                                            : request->arrived_ms + node_hold_ms(node));
    }
    return until_ms > node->now_ms ? until_ms : node->now_ms + 1;
}

void read_index_free(struct node *node)
{
    struct read_index *read_index = &node->request.read_index;
    CHAIN_EACH (request, &read_index->requests, link) {
        arena_free(&request->call_arena);
        arena_free(&request->arena);
        free(request);
    }
    map_free(&read_index->by_number);
}
