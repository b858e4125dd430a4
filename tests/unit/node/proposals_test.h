/* A follower and its leader, with a fake network and a fake log between them. */
#ifndef COORDD_TESTS_UNIT_NODE_PROPOSALS_TEST_H
#define COORDD_TESTS_UNIT_NODE_PROPOSALS_TEST_H

#include "coord/lease/lease_clock.h"
#include "coordd/watch/watch.h"

#include "base/memory.h"
#include "coord/level.h"
#include "coord/txn/txn.h"
#include "coord/coord.h"
#include "tests/support/rows_memory.h"
#include "tests/unit/node/fake/node.h"

enum { FOLLOWER = 1, LEADER = 2, TELL_MS = 250 /* session.c */ };

static const struct raft_config members = {
    .members = {{.node = FOLLOWER, .membership = RAFT_VOTER}, {.node = LEADER, .membership = RAFT_VOTER}},
    .member_count = 2};

struct world {
    struct node follower, leader;
};

static void open_node(struct node *node, uint64_t id)
{
    fake_node_open(node, id);
    node->rows = rows_memory_begun();
    node->status = (struct raft_status){.term = 5, .leader = LEADER};
    node->raft = fake_node_new_core(node, &members);
}

static int open_world(void **state)
{
    struct world *world = memory_new(sizeof *world);
    fake_reset();
    open_node(&world->follower, FOLLOWER);
    open_node(&world->leader, LEADER);
    world->leader.leader.term = 5;
    *state = world;
    return 0;
}

static void close_node(struct node *node)
{
    fake_node_close(node);
    raft_free(node->raft);
    rows_memory_free(node->rows);
}

static int close_world(void **state)
{
    struct world *world = *state;
    close_node(&world->follower);
    close_node(&world->leader);
    free(world);
    return 0;
}

static void take(struct world *world, const struct fake_frame *frame)
{
    struct node *node = frame->to == LEADER ? &world->leader : &world->follower;
    const void *data = fake_decode(frame);
    if (frame->kind == WIRE_PROPOSE) follower_streams_receive(node, FOLLOWER, data);
    if (frame->kind == WIRE_SESSION) follower_streams_open_session(node, FOLLOWER, data);
    if (frame->kind == WIRE_EXPECT) proposals_expected(node, data);
    if (frame->kind == WIRE_REFUSE) proposals_refused(node, data);
}

/* All frames arrive, but those of the kind `lost`; what they bring about too. */
static void deliver(struct world *world, enum wire_kind lost)
{
    for (size_t i = 0; i < fake.network.count; i++)
        if (fake.network.frames[i].kind != lost) take(world, &fake.network.frames[i]);
    fake.network.count = 0;
}

/* As applying.c does. */
static void apply_next(struct node *node)
{
    struct command command;
    struct apply apply;
    fake_node_apply(node, 5, &command, &apply);
    const struct lease_session_args *args = command.args;
    if (command.operation == operation_lease_session && args->node == node->identity.node)
        session_opened(node, args->nonce, node->apply.index << LEASE_ENTRY_BITS);
    for (const struct lease_change *change = apply.lease_changes.first; change; change = change->link.next)
        if (!change->ttl_ms && change->lease == node->request.session.id) session_end(node);
    arena_reset(&node->arena);
    session_publish(node);
}

static void apply_all(struct node *node)
{
    while (node->apply.index < fake.log.last) apply_next(node);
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

static inline size_t session_renewals(const struct node *node)
{
    size_t count = 0;
    CHAIN_EACH (request, &node->request.questions.all, link) count += request->kind == &session_question;
    return count;
}

static inline size_t count_of(const char *operation)
{
    size_t count = 0;
    for (uint64_t index = 1; index <= fake.log.last; index++) {
        struct command command;
        assert_true(command_decode(fake.log.commands[index], &fake.arena, &command));
        count += strcmp(command.operation->name, operation) == 0;
    }
    return count;
}

#endif
