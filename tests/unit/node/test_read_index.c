// links: node_fake
/* Questions to the leader: which of its words answer them. */
#include "coord/lease/lease_clock.h"

#include "tests/unit/node/fake/node.h"

static struct wire_read_index sent; /* last */
static size_t sent_count;
static uint64_t until_ms; /* the session's, as told last */

/* --- a follower --- */

static int open_node(void **state)
{
    fake_node_set_up(state);
    struct node *node = *state;
    node->status = (struct raft_status){.term = 5, .leader = 2};
    node->request.session.id = 0x100000;
    node->now_ms = node->saved_ms = 10000;
    sent_count = until_ms = 0;
    return 0;
}

static void turn(struct node *node, uint64_t at_ms)
{
    node->now_ms = node->saved_ms = at_ms;
    fake_node_send_questions(node);
    fake_node_serve_questions(node);
    sent_count += fake_count_frames(WIRE_READ_INDEX);
    const struct wire_read_index *newest = fake_take_frame(0, WIRE_READ_INDEX);
    if (newest) sent = *newest;
    if (node->request.session.until_ms) until_ms = node->request.session.until_ms;
    node->request.session.until_ms = 0; /* Otherwise the session would ignore an earlier deadline. */
}

static void tell(struct node *node, uint64_t number, uint64_t left_ms)
{
    questions_receive_reply(node,
                            &(struct wire_read_index_reply){.number = number, .remaining_ms = {&left_ms, 1}});
}

/* A frame may be lost, so it is sent again; what is left counts from the first sending, as the answer may be
 * to that. */
static void what_is_left_counts_from_the_first_sending(void **state)
{
    struct node *node = *state;
    question_renewal_add_session(node);
    turn(node, 10000);
    uint64_t number = sent.number;
    turn(node, 10200);
    tell(node, sent.number, 0); /* This answers the probe. */
    turn(node, 10399);
    assert_int_equal(sent_count, 2);
    turn(node, 10400);
    assert_int_equal(sent_count, 3);
    assert_int_equal(sent.number, number);
    tell(node, number, 9990);
    turn(node, 10500);
    assert_int_equal(until_ms, 10000 + 9990);
    tell(node, number, 5000); /* the other answer */
    turn(node, 10600);
    assert_int_equal(until_ms, 10000 + 9990);
}

static void requests_are_repeated_only_after_a_probe_has_overtaken_them(void **state)
{
    enum { REQUESTS = 20, PROBES = 10 };
    struct node *node = *state;
    uint64_t probes[PROBES];
    for (size_t i = 0; i < REQUESTS; i++) question_renewal_add_session(node);
    turn(node, 10000);
    for (size_t i = 0; i < PROBES; i++) {
        turn(node, questions_next_ms(node));
        assert_int_equal(sent.leases.count, 0);
        probes[i] = sent.number;
    }
    assert_int_equal(sent_count, REQUESTS + PROBES);
    tell(node, probes[0], 0);
    turn(node, node->now_ms + 1);
    assert_int_equal(sent_count, 2 * REQUESTS + PROBES);
    /* The other probes say nothing about the second attempts. */
    for (size_t i = 1; i < PROBES; i++) tell(node, probes[i], 0);
    turn(node, node->now_ms + 1000);
    assert_int_equal(sent_count, 2 * REQUESTS + PROBES + 1);
}

/* The leader's word to it as it was first counts from then: it would seem to be of now. */
static void a_question_that_begins_anew_has_another_number(void **state)
{
    struct node *node = *state;
    question_renewal_add_session(node);
    turn(node, 10000);
    uint64_t number = sent.number;
    questions_restart(node); /* no leader was known for a while */
    turn(node, 13000);
    assert_int_equal(sent_count, 2);
    tell(node, number, 9990);
    turn(node, 13010);
    assert_int_equal(until_ms, 0);
    tell(node, sent.number, 9980);
    turn(node, 13020);
    assert_int_equal(until_ms, 13000 + 9980);
}

/* A new member that still receives the state cannot answer; the client is to ask another. */
static void a_read_is_refused_when_the_session_is_late(void **state)
{
    struct node *node = *state;
    struct call call = {.request = {.operation = operation_by_name(SLICE("lock.list")), .arrived_ms = 10000}};
    call_begin_work(&call);
    fake_node_add_question(node, &call);
    turn(node, 12000);
    questions_fail(node, OUTCOME_STARTING, "", false);
    assert_int_equal(call.response.outcome, 0);
    fake.session_is_late = true;
    questions_fail(node, OUTCOME_STARTING, "", false);
    assert_int_equal(call.response.outcome, OUTCOME_STARTING);
    arena_free(&call.arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_read_is_refused_when_the_session_is_late, open_node,
                                        fake_node_tear_down),
        cmocka_unit_test_setup_teardown(what_is_left_counts_from_the_first_sending, open_node,
                                        fake_node_tear_down),
        cmocka_unit_test_setup_teardown(a_question_that_begins_anew_has_another_number, open_node,
                                        fake_node_tear_down),
        cmocka_unit_test_setup_teardown(requests_are_repeated_only_after_a_probe_has_overtaken_them,
                                        open_node, fake_node_tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
