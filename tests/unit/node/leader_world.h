/* A leader's node code on top of three real Raft cores (tests/support/raft_net.h).
 *
 * Raft messages stay queued until the test delivers them, so the test decides when a quorum responds. The
 * clock of the cores advances only in net_pass, so no election starts unless the test wants one.
 *
 * The functions in the first section replace those of the daemon. A test that includes this file therefore
 * links with --allow-multiple-definition. */
#ifndef COORDD_TESTS_UNIT_NODE_LEADER_WORLD_H
#define COORDD_TESTS_UNIT_NODE_LEADER_WORLD_H

#include "base/memory.h"
#include "coord/coord.h"
#include "coord/primitive/group/heartbeats.h"
#include "coord/lease/lease_clock.h"
#include "coordd/node/context.h"
#include "coordd/node/digests.h"
#include "coordd/node/leader/contacts.h"
#include "coordd/node/leader/leader_tasks.h"
#include "coordd/node/leader/zone_updates.h"
#include "coordd/node/propose.h"
#include "coordd/node/request/pending.h"
#include "coordd/node/request/proposals.h"
#include "coordd/node/request/read_index.h"
#include "coordd/node/request/requests.h"
#include "coordd/node/time/entry_time.h"
#include "coordd/node/wire.h"
#include "coordd/watch/watch.h"
#include "storage/raftlog.h"
#include "tests/support/rows_memory.h"
#include "tests/support/words.h"
#include "tests/unit/raft/raft_rules.h"

enum { HEARTBEAT_MS = 100, TURN_MS = 10, CALLS_MAX = 8, FRAME_KINDS = 256 };

static struct leader_world {
    struct net *net;
    struct node leader;
    struct slice commands[NET_LOG_MAX]; /* by log index; the cores replicate only placeholders */
    struct slice sent[FRAME_KINDS];     /* the newest frame of each kind that a node has sent */
    uint64_t busy_ms;                   /* The length that each turn reports for the previous one. */
    struct call calls[CALLS_MAX];       /* `outcome` is 0 until the node has responded */
    size_t call_count;
    bool disk_full;
    struct arena arena;
} world;

/* --- replacements for the network, the disk, the clocks and the API threads --- */

bool node_send(struct node *node, uint64_t to, enum wire_kind kind, const void *data)
{
    (void)to;
    node->payload.size = 0;
    record_encode(wire_record(kind), data, &node->payload);
    world.sent[kind] = arena_copy(&world.arena, buffer_slice(&node->payload));
    return true;
}

uint64_t node_propose(struct node *node, const struct operation *operation, const void *args, uint64_t origin,
                      uint64_t request)
{
    uint64_t index = net_propose(world.net, node->identity.node, 1);
    assert_in_range(index, 1, NET_LOG_MAX - 1);
    node->payload.size = 0;
    command_encode(&(struct command){node->now_ms, operation, origin, request, args, {0}}, &node->payload);
    world.commands[index] = arena_copy(&world.arena, buffer_slice(&node->payload));
    return index;
}

uint64_t node_read_time_ms(const struct node *node)
{
    return node->now_ms;
}

struct state_mark state_mark(const struct state *state)
{
    (void)state;
    return (struct state_mark){.term = world.leader.leader.term};
}

bool raftlog_full(struct raftlog *log, uint64_t now_ms)
{
    (void)log, (void)now_ms;
    return world.disk_full;
}

void mailbox_deliver(struct call_chain calls)
{
    (void)calls;
}

size_t mailbox_barrier_count(const struct mailbox *mailbox)
{
    (void)mailbox;
    return 0;
}

/* These periodic tasks would add log entries and read rounds that no test has asked for. */
#define DISABLE_TASK(name)                                                                                   \
    void name(struct node *node)                                                                             \
    {                                                                                                        \
        (void)node;                                                                                          \
    }
DISABLE_TASK(clock_steps_propose)
DISABLE_TASK(digests_propose)
DISABLE_TASK(zone_updates_propose)

/* --- nodes --- */

static inline void open_node(struct node *node, uint64_t id)
{
    node->identity.node = id;
    node->settings = (struct node_settings){.heartbeat_ms = HEARTBEAT_MS, .election_ms = 1000};
    node->raft = world.net->nodes[id].raft;
    node->status = raft_status(node->raft);
    node->now_ms = node->saved_ms = 100000;
    node->rows = rows_memory_begun();
    node->pending = pending_new();
    node->leases = lease_clock_new(HEARTBEAT_MS);
    node->heartbeats = heartbeats_new();
    node->watches = watches_new(node->pending, node->leases);
    pending_clock(node->pending, node->leases, node->now_ms);
    proposals_open(node);
    read_index_open(node, 0);
}

static inline void close_node(struct node *node)
{
    read_index_free(node);
    reads_free(node);
    proposals_free(node);
    watches_free(node->watches);
    heartbeats_free(node->heartbeats);
    lease_clock_free(node->leases);
    pending_free(node->pending);
    rows_memory_free(node->rows);
    arena_free(&node->arena);
    arena_free(&node->turn);
    buffer_free(&node->payload);
    contacts_discard(node);
}

/* Applies the entries that the leader has committed, as applying.c does. */
static inline void apply_committed(struct node *node)
{
    while (node->apply.index < raft_committed(world.leader.raft)) {
        struct command command;
        struct apply apply;
        uint64_t index = ++node->apply.index;
        if (!world.commands[index].size) continue;
        assert_true(command_decode(world.commands[index], &node->arena, &command));
        apply_begin(&apply, node->rows, &node->arena, index, world.leader.leader.term, command.time_ms);
        coord_apply(&apply, &command);
        proposals_applied(node, command.origin, command.request);
        pending_reached(node->pending, command.origin, command.request, index);
        if (node->leader.term) lease_clock_follow(node->leases, apply.lease_changes, node->now_ms);
        for (const struct answer *answer = apply.answers; answer; answer = answer->next)
            pending_answer(node->pending, answer, index, apply.lease_changes);
        pending_applied(node->pending, index);
        arena_reset(&node->arena);
    }
}

/* One event-loop iteration of the leader, in the order of node_turn. It queues messages but delivers none. */
static inline void turn(void)
{
    struct node *node = &world.leader;
    node->now_ms = node->saved_ms += TURN_MS;
    node->status = raft_status(node->raft);
    assert_int_equal(node->status.role, RAFT_LEADER);
    pending_clock(node->pending, node->leases, node->now_ms);
    renewals_begin_turn(node, world.busy_ms);
    requests_propose_cancels(node);
    leader_tasks_propose(node);
    read_index_send(node);
    net_turn(world.net, node->identity.node);
    apply_committed(node);
    read_index_respond(node);
    leader_tasks_confirmed(node);
    reads_begin_turn(node);
    read_index_add_calls(node, reads_serve(node));
    pending_deliver(node->pending);
    arena_reset(&node->turn);
}

/* The leader runs while all messages are delayed. */
static inline void run_delayed(uint64_t ms)
{
    for (uint64_t passed_ms = 0; passed_ms < ms; passed_ms += TURN_MS) turn();
}

/* The leader runs while all messages arrive immediately, including those that were delayed. */
static inline void run_connected(uint64_t ms)
{
    for (uint64_t passed_ms = 0; passed_ms < ms; passed_ms += TURN_MS) {
        net_deliver_all(world.net);
        turn();
    }
}

/* Commits and applies a command of the leader. Returns the ID of the lease that it creates, if it does. */
static inline uint64_t commit(const struct operation *operation, const void *args)
{
    uint64_t index = node_propose(&world.leader, operation, args, 0, 0);
    run_connected(2 * (uint64_t)TURN_MS);
    assert_true(world.leader.apply.index >= index);
    return index << LEASE_ENTRY_BITS;
}

/* A client request that has just arrived at the node. `arguments` has the form "name=value name=value". */
static inline struct call *new_call(const struct node *node, const char *operation, const char *arguments)
{
    assert_true(world.call_count < CALLS_MAX);
    struct call *call = &world.calls[world.call_count++];
    call->number = world.call_count;
    call->request.operation = call->work.operation = operation_by_name(slice_text(operation));
    call->work.args = words_args(&call->arena, call->work.operation, arguments);
    call->work.arrived_ms = node->now_ms;
    assert_non_null(call->work.args);
    return call;
}

/* Removes the newest frame of this kind from the network and decodes it. Returns NULL if there is none. */
static inline const void *take_frame(enum wire_kind kind)
{
    if (!world.sent[kind].data) return NULL;
    void *data = arena_alloc(&world.arena, wire_record(kind)->size);
    assert_true(record_decode(wire_record(kind), data, world.sent[kind], &world.arena));
    world.sent[kind] = slice_of(NULL, 0);
    return data;
}

static inline uint64_t follower_id(void)
{
    return world.leader.identity.node % 3 + 1;
}

static inline int open_world(void **state)
{
    (void)state;
    struct node *node = &world.leader;
    memset(&world, 0, sizeof world);
    world.net = elected(3, 1);
    open_node(node, net_leader(world.net));
    node->leader.term = node->status.term;
    node->apply.index = raft_committed(node->raft);
    lease_clock_start_leading(node->leases, node->rows, &node->arena, node->leader.term, node->now_ms);
    heartbeats_start_leading(node->heartbeats);
    return 0;
}

static inline int close_world(void **state)
{
    (void)state;
    close_node(&world.leader);
    for (size_t i = 0; i < world.call_count; i++) arena_free(&world.calls[i].arena);
    net_free(world.net);
    arena_free(&world.arena);
    return 0;
}

#endif
