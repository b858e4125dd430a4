/* Opens and closes the nodes of tests. */
#include "base/memory.h"
#include "coord/lease/lease_clock.h"
#include "coord/primitive/group/rows/heartbeats.h"
#include "coordd/config/config_node.h"
#include "coordd/node/request/reads/question_ttls.h"
#include "coordd/watch/watch.h"
#include "tests/support/calls.h"
#include "tests/unit/node/fake/node.h"
#include "tests/unit/node/fake/wrap.h"

struct fake fake;

void fake_reset(void)
{
    arena_free(&fake.arena);
    memset(&fake, 0, sizeof fake);
    fake.clock.now_ms = 100000;
    fake.disk_free_bytes = INT64_MAX / 2;
    fake.state.space = (struct state_space){.file_bytes = 1000, .map_bytes = UINT64_MAX / 2};
}

FAKE(bool, session_is_late, const struct node *node)
{
    return fake.session_is_late || REAL(session_is_late)(node);
}

FAKE(bool, authorize_is_ready, const struct node *node)
{
    return !fake.access_is_not_ready && (!node->rows || REAL(authorize_is_ready)(node));
}

/* --- a node whose modules the test calls --- */

void fake_node_open(struct node *node, uint64_t id)
{
    *node = (struct node){.identity.node = id, .settings = config_node_defaults()};
    node->settings.data_dir = NULL; /* This selects the fake disk. */
    node->settings.heartbeat_ms = FAKE_HEARTBEAT_MS;
    node->settings.election_ms = FAKE_ELECTION_MS;
    node->now_ms = node->saved_ms = fake.clock.now_ms;
    node->pending = pending_new();
    node->leases = lease_clock_new(FAKE_HEARTBEAT_MS);
    node->heartbeats = heartbeats_new();
    node->watches = watches_new(node->pending, node->leases);
    pending_clock(node->pending, node->leases, node->now_ms);
    proposals_open(node);
    questions_open(node, 0);
}

void fake_node_close(struct node *node)
{
    places_free(node);
    questions_free(node);
    reads_free(node);
    proposals_free(node);
    jwt_callers_free(node);
    contacts_discard(node);
    bootstrap_close(node);
    watches_free(node->watches);
    heartbeats_free(node->heartbeats);
    lease_clock_free(node->leases);
    pending_free(node->pending);
    arena_free(&node->arena);
    arena_free(&node->turn);
    buffer_free(&node->payload);
}

int fake_node_set_up(void **state)
{
    fake_reset();
    *state = memory_new(sizeof(struct node));
    fake_node_open(*state, 1);
    return 0;
}

int fake_node_tear_down(void **state)
{
    fake_node_close(*state);
    free(*state);
    return 0;
}

struct raft *fake_node_new_core(const struct node *node, const struct raft_config *config)
{
    struct raft_settings settings = {.self = node->identity.node,
                                     .heartbeat_ms = FAKE_HEARTBEAT_MS,
                                     .election_ms = FAKE_ELECTION_MS,
                                     .batch_bytes_max = 1,
                                     .inflight_max = 1};
    return raft_new(&settings, &(struct raft_restored){.config = *config}, node->now_ms);
}

void fake_node_add_question(struct node *node, struct call *call)
{
    if (call->work.operation->kind == OPERATION_RENEWAL)
        question_renewal_add(node, call);
    else
        question_read_add(node, call);
}

void fake_node_send_questions(struct node *node)
{
    renewals_review_pause(node);
    known_ttls_turn(node);
    questions_send(node);
}

void fake_node_serve_questions(struct node *node)
{
    question_ttls_add_all(node);
    questions_serve(node);
    question_ttls_add_all(node);
}

void fake_node_apply(struct node *node, uint64_t term, struct command *command, struct apply *apply)
{
    uint64_t index = ++node->apply.index;
    assert_true(command_decode(fake.log.commands[index], &node->arena, command));
    apply_begin(apply, node->rows, &node->arena, index, term, command->time_ms);
    coord_apply(apply, command);
    proposals_applied(node, command->origin, command->request);
    pending_reached(node->pending, command->origin, command->request, index);
    dormancy_applied(node, apply, command);
    lease_clock_set_rows(node->leases, node->rows); /* Some tests make a leader by setting its term. */
    if (node->leader.term) lease_clock_follow(node->leases, apply->lease_changes.first, node->now_ms);
    for (const struct answer *answer = apply->answers.first; answer; answer = answer->link.next)
        pending_answer(node->pending, answer, index, apply->lease_changes.first);
    pending_applied(node->pending, index);
    places_applied(node, apply, command);
}

/* --- a whole node --- */

struct node *fake_node_start(const char *directory, uint64_t election_ms)
{
    enum { TURNS_MAX = 200 };
    char error[256] = "";
    struct node_settings settings = config_node_defaults();
    settings.data_dir = directory;
    settings.heartbeat_ms = FAKE_HEARTBEAT_MS;
    settings.election_ms = election_ms;
    settings.mailbox = mailbox_new();
    struct node *node = node_open(&settings, error, sizeof error);
    if (!node) fail_msg("%s", error);
    for (int i = 0; i < TURNS_MAX && !mailbox_view(settings.mailbox).ready; i++) node_turn(node);
    assert_true(mailbox_view(settings.mailbox).ready);
    return node;
}

void fake_node_stop(struct node *node)
{
    struct mailbox *mailbox = node->settings.mailbox;
    struct call_chain calls = fake_take_responses(node->pending);
    CHAIN_EACH (call, &calls, link) call_free(call);
    node_close(node);
    mailbox_free(mailbox);
    assert_int_equal(fake.allocated_calls, 0);
}

const struct call *fake_node_create_lease(struct node *node, uint64_t ttl_ms)
{
    const struct record *shape = operation_lease_create->args;
    struct call *call = call_new();
    char *args = arena_alloc(&call->arena, shape->size);
    memcpy(args + record_field(shape, SLICE("ttl"))->offset, &ttl_ms, sizeof ttl_ms);
    call->request = (struct call_request){
        .operation = operation_lease_create, .args = args, .arrived_ms = fake.clock.now_ms};
    mailbox_submit(node->settings.mailbox, one_call(call));
    return call;
}
