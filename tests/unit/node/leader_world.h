/* A leader's node code on top of three real Raft cores (tests/support/raft_net.h).
 *
 * Raft messages stay queued until the test delivers them, so the test decides when a quorum responds. The
 * clock of the cores advances only in net_pass, so no election starts unless the test wants one. */
#ifndef COORDD_TESTS_UNIT_NODE_LEADER_WORLD_H
#define COORDD_TESTS_UNIT_NODE_LEADER_WORLD_H

#include "base/memory.h"
#include "coord/coord.h"
#include "coord/primitive/group/rows/heartbeats.h"
#include "coord/lease/lease_clock.h"
#include "coordd/watch/watch.h"
#include "tests/support/rows_memory.h"
#include "tests/support/words.h"
#include "tests/unit/raft/raft_rules.h"
#include "tests/unit/node/fake/node.h"

enum { HEARTBEAT_MS = FAKE_HEARTBEAT_MS, TURN_MS = 10, CALLS_MAX = 8 };

static struct leader_world {
    struct net *net;
    struct node leader;
    uint64_t busy_ms;             /* The length that each turn reports for the previous one. */
    struct call calls[CALLS_MAX]; /* `outcome` is 0 until the node has responded */
    size_t call_count;
    struct arena arena;
} world;

/* The cores replicate only placeholders. The commands are in the fake log. */
static inline uint64_t append_placeholder(const struct node *leader)
{
    return net_propose(world.net, leader->identity.node, 1);
}

static inline void open_node(struct node *node, uint64_t id)
{
    fake_node_open(node, id);
    node->raft = world.net->nodes[id].raft;
    node->status = raft_status(node->raft);
    node->rows = rows_memory_begun();
}

static inline void close_node(struct node *node)
{
    fake_node_close(node);
    rows_memory_free(node->rows);
}

/* Applies the entries that the leader has committed, as applying.c does. */
static inline void apply_committed(struct node *node)
{
    while (node->apply.index < raft_committed(world.leader.raft)) {
        struct command command;
        struct apply apply;
        if (fake.log.commands[node->apply.index + 1].size)
            fake_node_apply(node, world.leader.leader.term, &command, &apply);
        else
            node->apply.index++;
        arena_reset(&node->arena);
    }
}

/* One event-loop iteration of the leader, in the order of node_turn. It queues messages but delivers none. */
static inline void turn(void)
{
    struct node *node = &world.leader;
    node->now_ms = node->saved_ms += TURN_MS;
    fake.state.mark = (struct state_mark){.term = node->leader.term, .time_ms = node->now_ms};
    node->status = raft_status(node->raft);
    assert_int_equal(node->status.role, RAFT_LEADER);
    pending_clock(node->pending, node->leases, node->now_ms);
    renewals_begin_turn(node, world.busy_ms);
    requests_propose_cancels(node);
    leader_tasks_propose(node);
    fake_node_send_questions(node);
    net_turn(world.net, node->identity.node);
    apply_committed(node);
    fake_node_serve_questions(node);
    leader_tasks_confirmed(node);
    reads_begin_turn(node);
    requests_serve_reads(node);
    fake_take_responses(node->pending);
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

static inline uint64_t follower_id(void)
{
    return world.leader.identity.node % 3 + 1;
}

static inline int open_world(void **state)
{
    (void)state;
    struct node *node = &world.leader;
    fake_reset();
    fake.log.append = append_placeholder;
    memset(&world, 0, sizeof world);
    world.net = elected(3, 1);
    open_node(node, net_leader(world.net));
    node->leader.term = node->status.term;
    node->apply.index = raft_committed(node->raft);
    lease_clock_start_leading(node->leases, node->rows, &node->arena, node->leader.term, node->now_ms);
    dormancy_start_leading(node);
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
