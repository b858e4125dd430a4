// links: daemon support
/* A follower and its leader, between whom the test loses, repeats and delays frames: what becomes of
 * commands, and of the follower's session. */
#include "coordd/node/node_internal.h"
#include "storage/raftlog.h"

#include "base/memory.h"
#include "coord/level.h"
#include "coord/primitive/txn.h"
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

void mailbox_deliver(struct call *calls)
{
    assert_null(answered);
    answered = calls;
}

void mailbox_post(struct parcel *parcels)
{
    assert_null(parcels);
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
    command_encode(&(struct command){1000, operation, origin, request, args}, &node->payload);
    assert_true(last + 1 < LOG_MAX);
    entries[++last] = arena_copy(&kept, buffer_slice(&node->payload));
    return last;
}

uint64_t node_hold_ms(const struct node *node)
{
    return 2 * node->settings.election_ms;
}

uint64_t node_open_term(const struct node *node)
{
    return node->status.term;
}

void questions_session(struct node *node)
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
    proposals_open(&node->proposals);
}

static int open_world(void **state)
{
    struct world *world = memory_new(sizeof *world);
    open_node(&world->follower, FOLLOWER);
    open_node(&world->leader, LEADER);
    world->leader.leader_term = 5;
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
    if (frame->kind == WIRE_PROPOSE) proposals_receive(node, FOLLOWER, data);
    if (frame->kind == WIRE_SESSION) proposals_session(node, FOLLOWER, data);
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

/* As node.c does. */
static void apply_next(struct node *node)
{
    struct command command;
    struct apply apply;
    uint64_t index = ++node->applied;
    assert_true(command_decode(entries[index], &node->arena, &command));
    apply_begin(&apply, node->rows, &node->arena, index, 5, command.time_ms);
    coord_apply(&apply, &command);
    proposals_applied(node, command.origin, command.request);
    pending_reached(node->pending, command.origin, command.request, index);
    for (const struct answer *each = apply.answers; each; each = each->next)
        pending_answer(node->pending, each, index, apply.lease_changes);
    pending_applied(node->pending, index);
    const struct lease_session_args *args = command.args;
    if (command.operation == operation_lease_session && args->node == node->identity.node &&
        args->nonce == node->session_nonce) {
        node->session = index << LEASE_ENTRY_BITS;
        node->session_renewed_ms = node->session_since_ms = node->now_ms;
    }
    for (const struct lease_change *change = apply.lease_changes; change; change = change->next)
        if (!change->ttl_ms && change->lease == node->session) node->session = node->session_asked_ms = 0;
    arena_reset(&node->arena);
    session_show(node);
}

static void apply_all(struct node *node)
{
    while (node->applied < last) apply_next(node);
}

static void pass(struct world *world, uint64_t ms)
{
    world->follower.now_ms = world->follower.saved_ms += ms;
    world->leader.now_ms = world->leader.saved_ms += ms;
}

static void turn(struct node *node)
{
    session_keep(node);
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

/* --- the node's own commands --- */

static void give_back(struct node *node)
{
    struct wait_cancel_args cancel = {7, END_CLIENT_GONE, false};
    proposals_add_own(node, operation_wait_cancel, &cancel);
}

static void own_commands_outlive_a_snapshot(void **state)
{
    struct world *world = *state;
    struct node *follower = &world->follower;
    go_on(world, 1000, 0);
    assert_true(follower->session);
    give_back(follower);
    go_on(world, 200, WIRE_PROPOSE);
    proposals_forget_sent(follower);
    follower->session = follower->session_asked_ms = 0;
    assert_int_equal(count_of("wait.cancel"), 0);
    go_on(world, 1000, 0);
    assert_int_equal(count_of("wait.cancel"), 1);
    assert_int_equal(follower->proposals.count, 0);
}

static void own_commands_outlive_the_session(void **state)
{
    struct world *world = *state;
    struct node *follower = &world->follower;
    go_on(world, 1000, 0);
    uint64_t session = follower->session;
    give_back(follower);
    go_on(world, 200, WIRE_PROPOSE);
    follower->session = follower->session_asked_ms = 0; /* it has expired */
    go_on(world, 1000, WIRE_PROPOSE);
    assert_true(follower->session > session);
    go_on(world, 3000, 0);
    assert_int_equal(count_of("wait.cancel"), 1);
    assert_int_equal(follower->proposals.count, 0);
}

/* --- refusals --- */

static struct call *submit(struct node *node, const char *name)
{
    struct call *call = call_new();
    call->operation = operation_by_name(slice_text(name));
    call->args = arena_alloc(&call->arena, call->operation->args->size);
    call->arrived_ms = node->now_ms;
    struct setting setting = {.record = call->operation->args, .data = call->args, .arena = &call->arena};
    assert_true(setting_done(&setting));
    proposals_add_call(node, call);
    return call;
}

static void is_answered_with(struct world *world, struct call *call, enum outcome outcome)
{
    pending_deliver(world->follower.pending);
    assert_ptr_equal(answered, call);
    assert_null(call->next);
    assert_int_equal(call->outcome, outcome);
    answered = NULL;
    call_free(call);
}

static void is_not_answered(struct world *world)
{
    pending_deliver(world->follower.pending);
    assert_null(answered);
}

static void a_refusal_is_told(void **state)
{
    struct world *world = *state;
    go_on(world, 1000, 0);
    full = true;
    struct call *call = submit(&world->follower, "lease.create");
    go_on(world, 100, 0);
    is_answered_with(world, call, OUTCOME_STORAGE_FULL);
}

/* Released versions do not check the size. The command therefore grows after this follower has accepted it.
 */
static void the_leader_refuses_an_oversized_command_of_an_older_follower(void **state)
{
    struct world *world = *state;
    go_on(world, 1000, 0);
    uint64_t before = last;
    struct call *call = submit(&world->follower, "lease.create");
    struct slice owner = slice_of(arena_alloc(&call->arena, COMMAND_ARGS_MAX), COMMAND_ARGS_MAX);
    size_t offset = record_field(call->operation->args, SLICE("owner"))->offset;
    memcpy((char *)call->args + offset, &owner, sizeof owner);
    go_on(world, 100, 0);
    is_answered_with(world, call, OUTCOME_STORAGE_FULL);
    assert_int_equal(last, before);
    call = submit(&world->follower, "lease.create");
    go_on(world, 100, 0);
    is_answered_with(world, call, OUTCOME_CREATED);
}

static void a_lost_refusal_is_seen_by_what_came_after(void **state)
{
    struct world *world = *state;
    go_on(world, 1000, 0);
    full = true;
    struct call *refused = submit(&world->follower, "lease.create");
    go_on(world, 100, WIRE_REFUSE);
    is_not_answered(world);
    full = false;
    struct call *next = submit(&world->follower, "lease.create");
    turn(&world->follower);
    deliver(world, 0);
    apply_all(&world->follower);
    pending_deliver(world->follower.pending);
    assert_ptr_equal(answered, refused);
    assert_ptr_equal(refused->next, next);
    assert_int_equal(refused->outcome, OUTCOME_STORAGE_FULL);
    assert_int_equal(next->outcome, OUTCOME_CREATED);
    answered = NULL;
    call_free(refused);
    call_free(next);
}

static void a_lost_refusal_is_seen_when_nothing_came_after(void **state)
{
    struct world *world = *state;
    go_on(world, 1000, 0);
    full = true;
    struct call *refused = submit(&world->follower, "lease.create");
    go_on(world, 1500, WIRE_REFUSE);
    is_not_answered(world);
    go_on(world, 1000, WIRE_REFUSE);
    is_answered_with(world, refused, OUTCOME_STORAGE_FULL);
    assert_int_equal(world->follower.proposals.count, 0);
    uint64_t before = last;
    go_on(world, 5000, 0);
    assert_int_equal(last, before); /* it is asked for once */
}

/* As at a new member that still receives the state. Its clients are to ask another node, not to hear from the
 * api threads that nobody knows what became of their request. */
static void without_a_session_a_command_is_refused_in_time(void **state)
{
    struct world *world = *state;
    struct call *early = submit(&world->follower, "lease.create");
    go_on(world, 1900, WIRE_SESSION);
    is_not_answered(world);
    go_on(world, 300, WIRE_SESSION);
    is_answered_with(world, early, OUTCOME_STARTING);
    struct call *late = submit(&world->follower, "lease.create");
    go_on(world, 1000, 0);
    is_answered_with(world, late, OUTCOME_CREATED);
    assert_int_equal(count_of("lease.create"), 1);
    world->follower.session = 0; /* over just now, as session_show leaves it */
    world->follower.session_asked_ms = world->follower.now_ms += 20000;
    assert_false(session_is_late(&world->follower));
}

/* --- sessions --- */

static void a_question_for_a_session_that_comes_late_ends_none(void **state)
{
    struct world *world = *state;
    struct node *follower = &world->follower, *leader = &world->leader;
    turn(follower);
    assert_int_equal(frame_count, 1);
    struct frame late = frames[0];
    deliver(world, 0);
    take(world, &late); /* its entry is under way */
    assert_int_equal(last, 1);
    apply_all(leader);
    apply_all(follower);
    uint64_t session = follower->session;
    assert_true(session);
    take(world, &late);
    leader->proposals.stream_count = 0; /* another leader, or a later leadership */
    take(world, &late);
    assert_int_equal(last, 1);
    follower->session = follower->session_asked_ms = 0; /* as at a snapshot */
    pass(world, 1000);
    turn(follower);
    deliver(world, 0);
    take(world, &late);
    apply_all(leader);
    take(world, &late);
    apply_all(follower);
    assert_int_equal(last, 2);
    assert_true(follower->session > session);
}

/* What it knows of its last session may be old: it asks again once it knows better. */
static void a_node_that_is_behind_gets_its_session(void **state)
{
    struct world *world = *state;
    struct node *follower = &world->follower;
    go_on(world, 100, 0);
    uint64_t session = follower->session;
    follower->session = follower->session_asked_ms = follower->session_nonce =
        0; /* the process after it ... */
    rows_memory_free(follower->rows);
    follower->rows = rows_memory_begun(); /* ... has applied nothing yet */
    follower->applied = 0;
    turn(follower);
    deliver(world, 0);
    assert_int_equal(last, 1);
    go_on(world, 1000, 0);
    assert_int_equal(last, 2);
    assert_true(follower->session > session);
}

static void at_level_1_only_what_was_asked_in_this_office_is_known(void **state)
{
    struct world *world = *state;
    level_begin(world->leader.rows, 1);
    struct wire_session question = {.nonce = 4711};
    proposals_session(&world->leader, FOLLOWER, &question);
    proposals_session(&world->leader, FOLLOWER, &question);
    apply_all(&world->leader);
    proposals_session(&world->leader, FOLLOWER, &question);
    assert_int_equal(last, 1);
    question.nonce = 4712; /* its next process */
    proposals_session(&world->leader, FOLLOWER, &question);
    assert_int_equal(last, 2);
}

static void a_session_counts_from_the_first_asking(void **state)
{
    struct world *world = *state;
    struct node *follower = &world->follower;
    uint64_t asked_ms = follower->now_ms;
    turn(follower);
    deliver(world, 0);
    apply_all(&world->leader);
    for (int i = 0; i < 20; i++) { /* cut off: it does not hear that its session is open */
        pass(world, 500);
        turn(follower);
        frame_count = 0;
    }
    apply_all(follower);
    assert_true(follower->session);
    assert_int_equal(follower->session_until_ms, asked_ms + SESSION_TTL_MS);
    assert_int_equal(follower->view.held_until_ms, asked_ms + SESSION_TTL_MS - TELL_MS);
    assert_int_equal(renewals, 0);
    turn(follower);
    assert_int_equal(renewals, 1); /* at once */
    session_renewed(follower, follower->session, follower->now_ms + 9000);
    session_renewed(follower, follower->session, follower->now_ms + 8000);
    session_renewed(follower, follower->session - 1, follower->now_ms + 10000);
    session_show(follower);
    assert_int_equal(follower->view.held_until_ms, follower->now_ms + 9000 - TELL_MS);
    turn(follower);
    assert_int_equal(renewals, 1);
}

/* --- who only joins a queue --- */

static void acquire(struct node *node, const char *lock, const char *wait)
{
    struct call *call = call_new();
    call->operation = operation_by_name(SLICE("lock.acquire"));
    call->args = arena_alloc(&call->arena, call->operation->args->size);
    struct setting setting = {.record = call->operation->args, .data = call->args, .arena = &call->arena};
    assert_true(setting_text(&setting, record_field(call->operation->args, SLICE("name")), slice_text(lock)));
    assert_true(setting_text(&setting, record_field(call->operation->args, SLICE("wait")), slice_text(wait)));
    assert_true(setting_done(&setting));
    call->wait_ms = operation_wait_ms(call->operation, call->args);
    proposals_add_call(node, call);
}

static void end_calls(struct node *node)
{
    proposals_forget_sent(node);
    pending_deliver(node->pending);
    for (struct call *next; answered; answered = next) {
        next = answered->next;
        call_free(answered);
    }
}

static void who_joins_a_queue_goes_with_what_comes_next(void **state)
{
    struct world *world = *state;
    struct node *leader = &world->leader;
    go_on(world, 1000, 0);
    leader->session = world->follower.session;
    acquire(leader, "a", "10s");
    turn(leader);
    apply_all(leader);
    assert_int_equal(count_of("lock.acquire"), 1); /* it is free */
    acquire(leader, "a", "10s");
    turn(leader);
    assert_int_equal(count_of("lock.acquire"), 1);
    assert_true(proposals_idle(leader));
    assert_int_equal(proposals_next_ms(leader), leader->now_ms + 2);
    give_back(leader);
    turn(leader);
    assert_int_equal(count_of("lock.acquire"), 2);
    assert_int_equal(count_of("wait.cancel"), 1);
    acquire(leader, "a", "10s");
    turn(leader);
    pass(world, 1);
    acquire(leader, "a", "10s");
    turn(leader);
    assert_int_equal(count_of("lock.acquire"), 2);
    pass(world, 1);
    turn(leader); /* nothing has come */
    assert_int_equal(count_of("lock.acquire"), 4);
    acquire(leader, "a", "0");
    turn(leader);
    assert_int_equal(count_of("lock.acquire"), 5); /* it is waited for */
    end_calls(leader);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, open_world, close_world)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(own_commands_outlive_a_snapshot),
        TEST(own_commands_outlive_the_session),
        TEST(a_refusal_is_told),
        TEST(the_leader_refuses_an_oversized_command_of_an_older_follower),
        TEST(a_lost_refusal_is_seen_by_what_came_after),
        TEST(a_lost_refusal_is_seen_when_nothing_came_after),
        TEST(without_a_session_a_command_is_refused_in_time),
        TEST(a_question_for_a_session_that_comes_late_ends_none),
        TEST(a_node_that_is_behind_gets_its_session),
        TEST(at_level_1_only_what_was_asked_in_this_office_is_known),
        TEST(a_session_counts_from_the_first_asking),
        TEST(who_joins_a_queue_goes_with_what_comes_next),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
