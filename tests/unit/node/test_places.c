// links: node_fake support
/* What becomes of a wait whose client a follower has sent away, if the follower's session survives. */
#include "coord/access/access.h"
#include "tests/support/calls.h"
#include "tests/support/words.h"
#include "tests/unit/node/proposals_test.h"

static struct world *world;
static struct node *node;
static struct call calls[8];
static size_t call_count;

static struct call *new_call(const char *name, const char *words, const char *key)
{
    struct call *call = &calls[call_count++];
    *call = (struct call){.number = call_count};
    struct operation_item *item = arena_alloc(&call->arena, sizeof *item);
    struct guarded_args *guard = arena_alloc(&call->arena, sizeof *guard);
    item->operation = operation_by_name(slice_text(name));
    item->args = words_args(&call->arena, item->operation, words);
    *guard = (struct guarded_args){.retry_key = slice_text(key), .operation = {item, 1}};
    call->request = (struct call_request){.operation = item->operation,
                                          .args = item->args,
                                          .guard = *key ? guard : NULL,
                                          .arrived_ms = node->now_ms,
                                          .wait_ms = operation_wait_ms(item->operation, item->args)};
    pending_receive(node->pending, one_call(call));
    return call;
}

static struct call *acquire(const char *key)
{
    return new_call("lock.acquire", "name=l ttl=1h wait=1m", key);
}

static void run(uint64_t ms)
{
    for (uint64_t passed_ms = 0; passed_ms < ms; passed_ms += 100) {
        places_turn(node);
        go_on(world, 100, 0);
    }
}

static struct call *submit(struct call *call)
{
    proposals_add_call(node, call);
    run(100);
    return call;
}

static uint64_t waiter_count(void)
{
    const struct operation *get = operation_by_name(SLICE("lock.get"));
    struct apply apply;
    apply_begin(&apply, node->rows, &fake.arena, node->apply.index, 0, 0);
    coord_query(&apply, get, words_args(&fake.arena, get, "name=l"));
    return record_number(get->result, apply.answers.first->data, "waiter_count");
}

/* The lock is held, and a client with the key "first" waits. */
static int set_up(void **state)
{
    open_world(state);
    world = *state;
    node = &world->follower;
    run(1000);
    submit(acquire(""));
    submit(acquire("first"));
    return 0;
}

static int tear_down(void **state)
{
    close_world(state);
    while (call_count) arena_free(&calls[--call_count].arena);
    return 0;
}

static void only_the_same_request_resumes_a_wait(void **state)
{
    (void)state;
    assert_true(places_keep(node));
    assert_false(places_resume(node, acquire("second")));
    assert_false(places_resume(node, new_call("lock.acquire", "name=other ttl=1h wait=1m", "first")));
    struct call *stranger = acquire("first"),
                *retry = new_call("lock.acquire", "name=l ttl=1h wait=30s", "first");
    stranger->request.caller = &(struct caller){.kind = CALLER_TOKEN, .key = SLICE("stranger")};
    assert_false(places_resume(node, stranger));
    assert_true(places_need_read_round(node, retry));
    retry->work.admitted = true;
    assert_true(places_resume(node, retry));
    run(SESSION_TTL_MS + 500);
    assert_int_equal(waiter_count(), 1);
}

static void a_client_that_stays_away_loses_its_place(void **state)
{
    (void)state;
    submit(acquire(""));
    assert_true(places_keep(node));
    run(SESSION_TTL_MS - 500);
    assert_int_equal(waiter_count(), 1);
    run(1000);
    assert_int_equal(waiter_count() + node->request.places.by_index.count, 0);
}

/* The TTL of that grant began before the retry was sent. */
static void a_grant_during_the_absence_is_replayed_through_the_log(void **state)
{
    (void)state;
    assert_true(places_keep(node));
    submit(new_call("lock.break", "name=l assume_dead=true", ""));
    struct call *retry = acquire("first");
    assert_false(places_resume(node, retry));
    assert_true(submit(retry)->response.replayed);
    assert_int_equal(node->request.places.by_index.count, 0);
}

static void commands_in_flight_leave_no_wait_and_no_gap(void **state)
{
    (void)state;
    for (int lost = 0; lost < 2; lost++) {
        proposals_add_call(node, acquire(""));
        turn(node);
        deliver(world, lost ? WIRE_PROPOSE : 0);
    }
    assert_true(places_keep(node));
    run(1000);
    assert_int_equal(count_of("lock.acquire"), 2);
    assert_int_equal(waiter_count(), 1);
    assert_int_equal(node->request.proposals.count, 0);
}

static void places_end_with_the_session(void **state)
{
    (void)state;
    assert_true(places_keep(node));
    session_end(node);
    run(1000);
    assert_false(places_resume(node, acquire("first")));
    assert_int_equal(waiter_count(), 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(only_the_same_request_resumes_a_wait),
        TEST(a_client_that_stays_away_loses_its_place),
        TEST(a_grant_during_the_absence_is_replayed_through_the_log),
        TEST(commands_in_flight_leave_no_wait_and_no_gap),
        TEST(places_end_with_the_session),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
