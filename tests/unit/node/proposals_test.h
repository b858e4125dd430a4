/* A follower and its leader for test_proposals.c, with a fake network and a fake log between them. */
#ifndef COORDD_TESTS_UNIT_NODE_PROPOSALS_TEST_H
#define COORDD_TESTS_UNIT_NODE_PROPOSALS_TEST_H

#include "coord/lease/lease_clock.h"
#include "coordd/node/context.h"
#include "coordd/node/propose.h"
#include "coordd/node/request/pending.h"
#include "coordd/node/request/proposals.h"
#include "coordd/node/request/read_index.h"
#include "coordd/node/request/requests.h"
#include "coordd/node/request/session.h"
#include "coordd/node/wire.h"
#include "coordd/watch/watch.h"
#include "storage/raftlog.h"

#include "base/memory.h"
#include "coord/level.h"
#include "coord/txn/txn.h"
#include "coord/coord.h"
#include "tests/support/rows_memory.h"
#include "tests/unit/cmocka_all.h"

enum { FOLLOWER = 1, LEADER = 2, FRAMES_MAX = 256, LOG_MAX = 256, TELL_MS = 250 /* session.c */ };

/* --- what they see of the world --- */

struct frame {
    uint64_t to;
    enum wire_kind kind;
    struct slice body;
};
static struct frame frames[FRAMES_MAX];
static size_t frame_count;
static struct slice entries[LOG_MAX]; /* entries[i] has index i */
static uint64_t last;
static struct arena kept;
static size_t renewals;

static struct call *answered;

void mailbox_deliver(struct call_chain calls)
{
    assert_null(answered);
    answered = calls.first;
}

void mailbox_post(struct batch_chain parcels)
{
    assert_null(parcels.first);
}

void mailbox_show(struct mailbox *mailbox, const struct node_view *view)
{
    (void)mailbox, (void)view;
}

struct call *call_new(void)
{
    static uint64_t number;
    struct call *call = memory_new(sizeof *call);
    call->number = ++number;
    return call;
}

void call_free(struct call *call)
{
    arena_free(&call->arena);
    free(call);
}

static const struct raft_config members = {
    .members = {{.node = FOLLOWER, .membership = RAFT_VOTER}, {.node = LEADER, .membership = RAFT_VOTER}},
    .member_count = 2};
static bool full; /* the leader's disk */

bool raftlog_full(struct raftlog *log, uint64_t now_ms)
{
    (void)log, (void)now_ms;
    return full;
}

bool node_send(struct node *node, uint64_t to, enum wire_kind kind, const void *data)
{
    node->payload.size = 0;
    record_encode(wire_record(kind), data, &node->payload);
    assert_true(frame_count < FRAMES_MAX);
    frames[frame_count++] = (struct frame){to, kind, arena_copy(&kept, buffer_slice(&node->payload))};
    return true;
}

uint64_t node_propose(struct node *node, const struct operation *operation, const void *args, uint64_t origin,
                      uint64_t request)
{
    assert_int_equal(node->identity.node, LEADER);
    node->payload.size = 0;
    command_encode(&(struct command){1000, operation, origin, request, args, {0}}, &node->payload);
    assert_true(last + 1 < LOG_MAX);
    entries[++last] = arena_copy(&kept, buffer_slice(&node->payload));
    return last;
}

uint64_t node_open_term(const struct node *node)
{
    return node->status.term;
}

void read_index_renew_session(struct node *node)
{
    (void)node;
    renewals++;
}

/* --- the two --- */

struct world {
    struct node follower, leader;
};

static void open_node(struct node *node, uint64_t id)
{
    node->identity.node = id;
    node->settings = (struct node_settings){.heartbeat_ms = 100, .election_ms = 1000};
    node->rows = rows_memory_begun();
    node->pending = pending_new();
    node->leases = lease_clock_new(100);
    node->watches = watches_new(node->pending, node->leases);
    node->status = (struct raft_status){.term = 5, .leader = LEADER};
    node->now_ms = node->saved_ms = 100000;
    node->raft = raft_new(&(struct raft_settings){.self = id,
                                                  .seed = id,
                                                  .heartbeat_ms = 100,
                                                  .election_ms = 1000,
                                                  .batch_bytes_max = 1,
                                                  .inflight_max = 1},
                          &(struct raft_restored){.config = members}, node->now_ms);
    proposals_open(node);
}

static int open_world(void **state)
{
    struct world *world = memory_new(sizeof *world);
    open_node(&world->follower, FOLLOWER);
    open_node(&world->leader, LEADER);
    world->leader.leader.term = 5;
    frame_count = last = renewals = 0;
    full = false;
    *state = world;
    return 0;
}

static void close_node(struct node *node)
{
    proposals_free(node);
    watches_free(node->watches);
    pending_free(node->pending);
    lease_clock_free(node->leases);
    raft_free(node->raft);
    rows_memory_free(node->rows);
    arena_free(&node->arena);
    arena_free(&node->turn);
    buffer_free(&node->payload);
}

static int close_world(void **state)
{
    struct world *world = *state;
    close_node(&world->follower);
    close_node(&world->leader);
    arena_free(&kept);
    free(world);
    return 0;
}

static void take(struct world *world, const struct frame *frame)
{
    struct node *node = frame->to == LEADER ? &world->leader : &world->follower;
    const struct record *record = wire_record(frame->kind);
    void *data = arena_alloc(&node->turn, record->size);
    assert_true(record_decode(record, data, frame->body, &node->turn));
    if (frame->kind == WIRE_PROPOSE) follower_streams_receive(node, FOLLOWER, data);
    if (frame->kind == WIRE_SESSION) follower_streams_open_session(node, FOLLOWER, data);
    if (frame->kind == WIRE_EXPECT) proposals_expected(node, data);
    if (frame->kind == WIRE_REFUSE) proposals_refused(node, data);
}

/* All frames arrive, but those of the kind `lost`; what they bring about too. */
static void deliver(struct world *world, enum wire_kind lost)
{
    for (size_t i = 0; i < frame_count; i++)
        if (frames[i].kind != lost) take(world, &frames[i]);
    frame_count = 0;
}

/* As applying.c does. */
static void apply_next(struct node *node)
{
    struct command command;
    struct apply apply;
    uint64_t index = ++node->apply.index;
    assert_true(command_decode(entries[index], &node->arena, &command));
    apply_begin(&apply, node->rows, &node->arena, index, 5, command.time_ms);
    coord_apply(&apply, &command);
    proposals_applied(node, command.origin, command.request);
    pending_reached(node->pending, command.origin, command.request, index);
    for (const struct answer *each = apply.answers; each; each = each->next)
        pending_answer(node->pending, each, index, apply.lease_changes);
    pending_applied(node->pending, index);
    const struct lease_session_args *args = command.args;
    if (command.operation == operation_lease_session && args->node == node->identity.node)
        session_opened(node, args->nonce, index << LEASE_ENTRY_BITS);
    for (const struct lease_change *change = apply.lease_changes; change; change = change->next)
        if (!change->ttl_ms && change->lease == node->request.session.id) session_end(node);
    arena_reset(&node->arena);
    session_publish(node);
}

static void apply_all(struct node *node)
{
    while (node->apply.index < last) apply_next(node);
}

static void pass(struct world *world, uint64_t ms)
{
    world->follower.now_ms = world->follower.saved_ms += ms;
    world->leader.now_ms = world->leader.saved_ms += ms;
}

static void turn(struct node *node)
{
    requests_keep_session(node);
    proposals_send(node);
}

/* Some time in which the frames of one kind are lost. */
static void go_on(struct world *world, uint64_t ms, enum wire_kind lost)
{
    for (uint64_t at = 0; at < ms; at += 100) {
        pass(world, 100);
        turn(&world->follower);
        deliver(world, lost);
        apply_all(&world->leader);
        apply_all(&world->follower);
    }
}

static size_t count_of(const char *operation)
{
    size_t count = 0;
    for (uint64_t index = 1; index <= last; index++) {
        struct command command;
        assert_true(command_decode(entries[index], &kept, &command));
        count += strcmp(command.operation->name, operation) == 0;
    }
    return count;
}

#endif
