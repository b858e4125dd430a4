// links: node_fake support
/* Every kind of question, in every state, meets a change of the leader, a timeout, a disconnect and a shutdown. */
#include "coord/level.h"
#include "coordd/node/request/reads/question_ttls.h"
#include "tests/unit/node/leader_world.h"

enum kind { READ, LEADER_QUERY, ACCESS_CHECK, RENEWAL, DELEGATED_RENEWAL, TTLS, SESSION, KINDS };

static struct node follower;
static struct node *node; /* It has the question. */
static struct call *call;
static enum kind kind;

static uint64_t commit_words(const char *name, const char *arguments)
{
    const struct operation *operation = operation_by_name(slice_text(name));
    return commit(operation, words_args(&world.arena, operation, arguments));
}

static void set_response_aside(void)
{
    struct apply apply;
    question_begin_read(&follower, &apply);
    coord_query(&apply, call->work.operation, call->work.args);
    pending_reply(follower.pending, call, apply.answers.first, follower.apply.index);
    node->pending->unresolved = pending_unresolved(follower.pending);
    question_ttls_add_all(node);
}

static void ask(uint64_t lease)
{
    char id[32];
    snprintf(id, sizeof id, "id=L%llx", (unsigned long long)lease);
    if (kind == SESSION) {
        node->request.session.id = lease;
        question_renewal_add_session(node);
        return;
    }
    if (kind == RENEWAL || kind == DELEGATED_RENEWAL || kind == TTLS)
        call = new_call(node, kind == TTLS ? "lease.get" : "lease.renew", id);
    else
        call = kind == READ ? new_call(node, "lock.list", "") : new_call(node, "group.members", "group=g");
    call->work.needs_fresh_check = kind == ACCESS_CHECK;
    if (kind == DELEGATED_RENEWAL) node->request.delegating.until_ms = UINT64_MAX;
    if (kind == TTLS)
        set_response_aside();
    else
        fake_node_add_question(node, call);
}

static void deliver_to_leader(void)
{
    const void *leases = fake_take_frame(0, WIRE_READ_INDEX), *renewal = fake_take_frame(0, WIRE_RENEW);
    const struct wire_call *query = fake_take_frame(0, WIRE_CALL);
    if (leases) question_remote_leases(&world.leader, follower_id(), leases);
    if (renewal) question_remote_renewal(&world.leader, follower_id(), renewal);
    if (query) question_remote_query(&world.leader, follower_id(), operation_by_code(query->code), query);
}

static void exchange_frames(void)
{
    const void *frame;
    deliver_to_leader();
    run_connected(4 * (uint64_t)TURN_MS);
    if ((frame = fake_take_frame(0, WIRE_READ_INDEX_REPLY))) questions_receive_reply(&follower, frame);
    if ((frame = fake_take_frame(0, WIRE_RENEWAL_REPLY))) questions_receive_reply(&follower, frame);
    if ((frame = fake_take_frame(0, WIRE_RENEWED))) question_renewal_receive(&follower, frame);
    if ((frame = fake_take_frame(0, WIRE_ANSWER))) question_read_receive(&follower, frame);
}

static void expect_success(void)
{
    fake_node_send_questions(node);
    exchange_frames();
    apply_committed(&follower);
    fake_node_serve_questions(node);
    requests_serve_reads(node);
    assert_null(node->request.questions.all.first);
    if (kind == SESSION)
        assert_true(node->request.session.until_ms > node->now_ms);
    else if (kind == ACCESS_CHECK)
        assert_true(call->work.admitted && call->work.wait == CALL_AWAITS_RETRY);
    else
        assert_true(call->response.outcome == OUTCOME_OK && call->work.wait == CALL_UNHELD);
}

/* A late reply must find nothing. */
static void expect_failure(enum outcome outcome)
{
    assert_null(node->request.questions.all.first);
    exchange_frames();
    assert_int_equal(call->response.outcome, outcome);
    assert_int_equal(node->request.questions.sent.count, 0);
}

static void run_case(enum question_state state, void (*event)(void))
{
    open_world(NULL);
    uint64_t lease = commit_words("lease.create", "ttl=1h");
    commit_words("group.put", "group=g");
    open_node(&follower, follower_id());
    peer_info_update(&follower, world.leader.identity.node,
                     &(struct wire_about){.level = LEVEL_NEWEST, .version = SLICE("")}, false);
    apply_committed(&follower);
    node = state == QUESTION_IN_ROUND ? &world.leader : &follower;
    ask(lease);
    if (state != QUESTION_QUEUED) fake_node_send_questions(node);
    if (state == QUESTION_CONFIRMED) exchange_frames();
    assert_int_equal(node->request.questions.all.first->state, state);
    event();
    close_node(&follower);
    close_world(NULL);
}

static void run_all_cases(void (*event)(void))
{
    for (kind = 0; kind < KINDS; kind++)
        for (enum question_state state = QUESTION_QUEUED; state <= QUESTION_CONFIRMED; state++)
            run_case(state, event);
}

static void change_leader(void)
{
    const struct question *question = node->request.questions.all.first;
    questions_restart(node);
    if (node == &follower) exchange_frames();
    fake_node_serve_questions(node);
    assert_ptr_equal(node->request.questions.all.first, question);
    assert_int_equal(question->state, QUESTION_QUEUED);
    assert_int_equal(arena_size(&question->received), 0);
    expect_success();
}

static void time_out(void)
{
    node->leader.unknown_since_ms = node->now_ms;
    node->now_ms += node_hold_ms(node) - 1;
    questions_fail(node, OUTCOME_NO_LEADER, "", false);
    assert_non_null(node->request.questions.all.first);
    node->saved_ms = ++node->now_ms;
    questions_fail(node, OUTCOME_NO_LEADER, "", false);
    if (kind >= TTLS)
        assert_non_null(node->request.questions.all.first);
    else
        expect_failure(OUTCOME_NO_LEADER);
}

static void disconnect(void)
{
    if (kind != SESSION) call->abandoned = true;
    fake_node_serve_questions(node);
    if (kind < RENEWAL)
        expect_failure(OUTCOME_OVERLOADED);
    else
        expect_success();
}

static void shut_down(void)
{
    questions_fail(node, OUTCOME_SHUTTING_DOWN, "", true);
    if (kind == SESSION)
        expect_success();
    else
        expect_failure(kind == TTLS ? OUTCOME_OUTCOME_UNKNOWN : OUTCOME_SHUTTING_DOWN);
}

static void depose_leader(void)
{
    deliver_to_leader();
    fake_node_send_questions(&world.leader);
    assert_non_null(world.leader.request.questions.all.first);
    questions_restart(&world.leader);
    exchange_frames();
    assert_int_equal(follower.request.questions.all.first->state, QUESTION_SENT);
}

static void fall_behind(void)
{
    commit_words("kv.put", "key=k value=v");
    exchange_frames();
    fake_node_serve_questions(node);
    assert_int_equal(node->request.questions.all.first == NULL, kind == DELEGATED_RENEWAL);
    expect_success();
}

static void a_follower_serves_nothing_from_older_rows(void **state)
{
    (void)state;
    for (kind = 0; kind < KINDS; kind++) run_case(QUESTION_SENT, fall_behind);
}

static void a_new_leader_must_confirm_each_question_again(void **state)
{
    (void)state;
    run_all_cases(change_leader);
}

static void only_calls_that_have_not_run_time_out(void **state)
{
    (void)state;
    run_all_cases(time_out);
}

static void only_reads_end_with_their_client(void **state)
{
    (void)state;
    run_all_cases(disconnect);
}

static void a_shutdown_fails_every_call(void **state)
{
    (void)state;
    run_all_cases(shut_down);
}

static void a_former_leader_drops_the_questions_of_followers(void **state)
{
    (void)state;
    for (kind = 0; kind < KINDS; kind++) run_case(QUESTION_SENT, depose_leader);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_follower_serves_nothing_from_older_rows),
        cmocka_unit_test(a_new_leader_must_confirm_each_question_again),
        cmocka_unit_test(only_calls_that_have_not_run_time_out),
        cmocka_unit_test(only_reads_end_with_their_client),
        cmocka_unit_test(a_shutdown_fails_every_call),
        cmocka_unit_test(a_former_leader_drops_the_questions_of_followers),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
