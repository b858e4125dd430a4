// links: node_fake support
/* Renewals and remaining TTLs at a follower that is distant or behind. */
#include "coord/level.h"
#include "coordd/node/request/reads/delegation.h"
#include "tests/unit/node/leader_world.h"

enum { TTL_MS = 10000, SESSION = 1 << LEASE_ENTRY_BITS };

static struct node follower;
static uint64_t lease;

static uint64_t commit_words(const char *name, const char *arguments)
{
    const struct operation *operation = operation_by_name(slice_text(name));
    return commit(operation, words_args(&world.arena, operation, arguments));
}

static int set_up(void **state)
{
    open_world(state);
    open_node(&follower, follower_id());
    follower.request.session.id = SESSION;
    peer_info_update(&follower, world.leader.identity.node,
                     &(struct wire_about){.level = LEVEL_NEWEST, .version = SLICE("")}, false);
    lease = commit_words("lease.create", "ttl=10s");
    apply_committed(&follower);
    return 0;
}

static int tear_down(void **state)
{
    close_node(&follower);
    return close_world(state);
}

static const char *with_lease(const char *prefix)
{
    static char arguments[64];
    snprintf(arguments, sizeof arguments, "%s=L%llx", prefix, (unsigned long long)lease);
    return arguments;
}

static struct call *submit(const char *operation, const char *arguments)
{
    struct call *call = new_call(&follower, operation, arguments);
    fake_node_add_question(&follower, call);
    return call;
}

/* The follower's request gets one read round. The follower applies no entries. */
static void exchange(void)
{
    follower.now_ms = follower.saved_ms += DELEGATION_WAIT_MS;
    fake_node_send_questions(&follower);
    const void *request = fake_take_frame(0, WIRE_READ_INDEX), *renewal = fake_take_frame(0, WIRE_RENEW);
    if (request) question_remote_leases(&world.leader, follower_id(), request);
    if (renewal) question_remote_renewal(&world.leader, follower_id(), renewal);
    run_connected(3 * (uint64_t)TURN_MS);
    follower.now_ms = follower.saved_ms += 3 * (uint64_t)TURN_MS;
    const void *reply = fake_take_frame(0, WIRE_READ_INDEX_REPLY),
               *renewed = fake_take_frame(0, WIRE_RENEWED);
    if (!reply) reply = fake_take_frame(0, WIRE_RENEWAL_REPLY);
    if (reply) questions_receive_reply(&follower, reply);
    if (renewed) question_renewal_receive(&follower, renewed);
    pending_clock(follower.pending, follower.leases, follower.now_ms);
    fake_node_serve_questions(&follower);
    requests_serve_reads(&follower);
    fake_take_responses(follower.pending);
}

static uint64_t remaining_ms(const struct call *call)
{
    assert_int_equal(call->response.outcome, OUTCOME_OK);
    assert_int_equal(call->work.wait, CALL_UNHELD);
    return record_number(call->response.shape, call->response.result, "expires_in_ms");
}

static void a_renewal_does_not_wait_for_missing_entries(void **state)
{
    (void)state;
    commit_words("kv.put", "key=k value=v");
    const struct call *first = submit("lease.renew", with_lease("id"));
    exchange();
    exchange();
    assert_int_equal(remaining_ms(first), TTL_MS);
    assert_int_equal(first->response.revision, world.leader.apply.index);
    const struct call *second = submit("lease.renew", with_lease("id"));
    exchange();
    assert_true(remaining_ms(second));
    assert_int_equal(world.leader.view.renewals, 2);
    follower.readiness.lagging = true;
    const struct call *third = submit("lease.renew", with_lease("id"));
    assert_int_equal(readiness_of_call(&follower, third).outcome, OUTCOME_OK);
    questions_fail(&follower, OUTCOME_NODE_UNAVAILABLE, "", true);
    exchange();
    assert_true(remaining_ms(third));
    follower.now_ms += SESSION_TTL_MS;
    assert_int_equal(readiness_of_call(&follower, third).outcome, OUTCOME_NODE_UNAVAILABLE);
}

/* The lease lives on, and the follower's rows still show the grant. */
static void a_lock_that_a_missing_entry_has_released_is_not_renewed(void **state)
{
    (void)state;
    char arguments[64];
    uint64_t token = commit_words("lock.acquire", with_lease("name=job lease")) >> LEASE_ENTRY_BITS;
    snprintf(arguments, sizeof arguments, "name=job token=%llu", (unsigned long long)token);
    apply_committed(&follower);
    const struct call *before = submit("lock.renew", arguments);
    exchange();
    assert_true(remaining_ms(before));
    commit_words("lock.release", arguments);
    const struct call *after = submit("lock.renew", arguments);
    exchange();
    exchange();
    assert_true(after->response.outcome && after->response.outcome != OUTCOME_OK);
}

static void the_leader_declines_a_call_that_is_no_renewal(void **state)
{
    (void)state;
    question_remote_renewal(&world.leader, follower_id(),
                            &(struct wire_renew){.number = 1, .code = operation_lease_expire->code});
    const struct wire_renewed *reply = fake_take_frame(0, WIRE_RENEWED);
    assert_true(reply && !reply->answer.outcome);
}

static void a_read_of_a_leased_key_takes_one_round(void **state)
{
    (void)state;
    commit_words("kv.put", with_lease("key=k value=v lease"));
    apply_committed(&follower);
    const struct call *read = submit("kv.get", "key=k");
    exchange();
    assert_in_range(remaining_ms(read), TTL_MS - 200,
                    lease_clock_remaining(world.leader.leases, lease, world.leader.now_ms));
}

/* Another leader may have been elected at any time after the entry was sent. */
static void pushed_ttls_count_from_the_proposal(void **state)
{
    (void)state;
    const struct operation *get = operation_by_name(SLICE("lease.get"));
    struct node *leader = &world.leader;
    struct apply apply;
    struct call call = {.work.index = leader->apply.index};
    struct unresolved unresolved = {.call = &call, .leases = &lease, .count = 1};
    uint64_t found_ms = 0;
    known_ttls_receive_wanted(leader, follower_id(),
                              &(struct wire_ttls){.session = SESSION, .at_ms = follower.now_ms});
    known_ttls_proposed(leader, leader->apply.index);
    run_connected(500);
    follower.now_ms = follower.saved_ms += 500;
    apply_begin(&apply, leader->rows, &leader->arena, leader->apply.index, leader->leader.term, 0);
    coord_query(&apply, get, words_args(&world.arena, get, with_lease("id")));
    known_ttls_push(leader, &apply, SESSION);
    known_ttls_receive(&follower, fake_take_frame(follower_id(), WIRE_TTLS));
    assert_true(known_ttls_find(&follower, &unresolved, &found_ms));
    assert_in_range(found_ms, TTL_MS - 1100, TTL_MS - 1000);
    call.work.index++;
    assert_false(known_ttls_find(&follower, &unresolved, &found_ms));
}

/* The grant belongs to the session, and no stream would ever release it. */
static void rejecting_a_granted_hold_stream_ends_the_session(void **state)
{
    (void)state;
    struct call *call = new_call(&follower, "lock.acquire", "name=job ttl=1m");
    struct watch_request hold = {0};
    struct unresolved unresolved = {.call = call, .leases = &lease, .count = 1};
    follower.readiness.lagging = true;
    requests_reject_overdue(&follower);
    assert_int_equal(follower.request.session.id, SESSION);
    call->work.hold = &hold;
    CHAIN_APPEND(&follower.pending->unresolved, &unresolved, link);
    fake_node_serve_questions(&follower);
    requests_reject_overdue(&follower);
    fake_take_responses(follower.pending);
    assert_int_equal(call->response.outcome, OUTCOME_OUTCOME_UNKNOWN);
    assert_int_equal(follower.request.session.id, 0);
}

static bool leader_answers_query(void)
{
    const struct operation *get = operation_by_name(SLICE("kv.get"));
    struct slice args = node_encode_args(&follower, get, words_args(&world.arena, get, "key=k"));
    question_remote_query(&world.leader, follower_id(), get, &(struct wire_call){.number = 1, .args = args});
    run_connected(5 * (uint64_t)TURN_MS);
    return fake_take_frame(0, WIRE_ANSWER);
}

static void a_large_response_is_not_repeated_while_it_may_be_on_its_way(void **state)
{
    (void)state;
    char arguments[2 * PEERS_BUSY_BYTES];
    snprintf(arguments, sizeof arguments, "key=k value=%0*d", PEERS_BUSY_BYTES, 0);
    commit_words("kv.put", arguments);
    fake.network.busy[PEER_BULK] = true;
    assert_true(leader_answers_query());
    assert_false(leader_answers_query());
    reads_forget_responses(&world.leader, follower_id());
    assert_true(leader_answers_query());
}

/* Gives every query that the follower forwards now a response of that size, and returns their number. */
static size_t answer_forwarded_queries(size_t bytes)
{
    static const uint8_t data[FORWARDED_RESULT_MAX];
    fake_node_send_questions(&follower);
    size_t count = fake_count_frames(WIRE_CALL);
    for (size_t i = 0; i < fake.network.count; i++) {
        if (fake.network.frames[i].kind != WIRE_CALL) continue;
        const struct wire_call *query = fake_decode(&fake.network.frames[i]);
        struct wire_answer answer = {.number = query->number, .outcome = OUTCOME_OK, .data = {data, bytes}};
        question_read_receive(&follower, &answer);
    }
    fake_take_frame(0, WIRE_CALL);
    return count;
}

static void unexpectedly_large_responses_take_bounded_memory_and_are_all_served(void **state)
{
    enum { QUERIES = CALLS_MAX - 1, BYTES = FORWARDED_RESULT_MAX / 2 };
    struct call *calls[QUERIES];
    size_t held_bytes = 0;
    (void)state;
    submit("group.members", "group=small");
    assert_int_equal(answer_forwarded_queries(1), 1);
    for (size_t i = 0; i < QUERIES; i++) calls[i] = submit("group.members", "group=large");
    assert_int_equal(answer_forwarded_queries(BYTES), QUERIES);
    CHAIN_EACH (request, &follower.request.questions.all, link) held_bytes += arena_size(&request->received);
    assert_in_range(held_bytes, BYTES, 2 * FORWARDED_RESULT_MAX);
    do {
        fake_node_serve_questions(&follower);
        fake_take_responses(follower.pending);
        for (size_t i = 0; i < QUERIES; i++) response_backlog_remove(calls[i]);
    } while (answer_forwarded_queries(BYTES));
    for (size_t i = 0; i < QUERIES; i++) assert_int_equal(calls[i]->response.outcome, OUTCOME_OK);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_renewal_does_not_wait_for_missing_entries),
        TEST(a_lock_that_a_missing_entry_has_released_is_not_renewed),
        TEST(the_leader_declines_a_call_that_is_no_renewal),
        TEST(a_read_of_a_leased_key_takes_one_round),
        TEST(pushed_ttls_count_from_the_proposal),
        TEST(rejecting_a_granted_hold_stream_ends_the_session),
        TEST(a_large_response_is_not_repeated_while_it_may_be_on_its_way),
        TEST(unexpectedly_large_responses_take_bounded_memory_and_are_all_served),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
