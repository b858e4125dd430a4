// links: api lib support
/* Requests that wait to be done again (coord/grant/blocked_request.h), by the example of work that is done once. */
#include "coord/budget.h"
#include "tests/unit/cmocka_all.h"
#include "tests/unit/coord_world.h"

#define DO(name, json) coord_world_do(world, name, json)
#define WAITS ((enum outcome)0)

/* One entry answers 1,000; the others are told in entries of their own, and nobody is forgotten. */
static void all_are_told_though_one_entry_cannot(void **state)
{
    struct coord_world *world = *state;
    assert_int_equal(DO("once.begin", "{\"name\":\"a\"}"), OUTCOME_CREATED);
    for (int i = 0; i < 1100; i++)
        assert_int_equal(DO("once.begin", "{\"name\":\"a\",\"wait\":\"1m\"}"), WAITS);
    assert_int_equal(DO("once.complete", "{\"name\":\"a\",\"token\":8}"), OUTCOME_OK);
    assert_int_equal(world->others, 1000);
    assert_int_equal(world->other_outcome, OUTCOME_ALREADY_DONE);
    assert_true(coord_has_deferred(world->rows));
    DO("pulse", "{}");
    assert_int_equal(world->others, 100);
    assert_false(coord_has_deferred(world->rows));
}

/* A transaction may still be taken back: whoever waits is served in the next entry. */
static void a_transaction_serves_nobody_else(void **state)
{
    struct coord_world *world = *state;
    DO("once.begin", "{\"name\":\"a\"}");
    assert_int_equal(DO("once.begin", "{\"name\":\"a\",\"wait\":\"1m\"}"), WAITS);
    static const char refused[] = "{\"then\":[{\"op\":\"once.fail\",\"name\":\"a\",\"token\":8},"
                                  "{\"op\":\"counter.add\",\"name\":\"c\",\"max\":0}]}";
    assert_int_equal(DO("txn", refused), OUTCOME_TXN_REFUSED);
    assert_false(coord_has_deferred(world->rows));
    assert_int_equal(DO("txn", "{\"then\":[{\"op\":\"once.fail\",\"name\":\"a\",\"token\":8}]}"), OUTCOME_OK);
    assert_int_equal(world->others, 0);
    DO("pulse", "{}");
    assert_int_equal(world->other_index, 9);
    assert_int_equal(world->other_outcome, OUTCOME_CREATED);
}

/* A token is the index of an entry: that cannot give it twice. */
static void one_transaction_begins_once(void **state)
{
    struct coord_world *world = *state;
    static const char twice[] = "{\"then\":[{\"op\":\"once.begin\",\"name\":\"a\"},"
                                "{\"op\":\"once.fail\",\"name\":\"a\",\"token\":8},"
                                "{\"op\":\"once.begin\",\"name\":\"a\"}]}";
    assert_int_equal(DO("txn", twice), OUTCOME_TXN_REFUSED);
    assert_true(coord_world_says(world, "\"position\":2"));
}

/* Under a key the answer after a wait is kept, and given again. */
static void the_answer_after_a_wait_is_kept(void **state)
{
    struct coord_world *world = *state;
    static const char waits[] = "{\"name\":\"a\",\"wait\":\"1m\",\"ttl\":\"10s\"}";
    DO("once.begin", "{\"name\":\"a\"}");
    assert_int_equal(coord_world_guarded(world, "k", NULL, 0, "once.begin", waits), WAITS);
    assert_int_equal(coord_world_guarded(world, "k", NULL, 0, "once.begin", waits), OUTCOME_RETRY_IN_FLIGHT);
    DO("once.fail", "{\"name\":\"a\",\"token\":8}");
    assert_int_equal(world->other_outcome, OUTCOME_CREATED);
    assert_int_equal(coord_world_guarded(world, "k", NULL, 0, "once.begin", waits), OUTCOME_CREATED);
    assert_true(world->replayed && coord_world_says(world, "\"token\":11"));
}

/* But not once it is over: a place at a barrier is, with its lease. */
static void a_place_that_is_over_is_not_given_again(void **state)
{
    struct coord_world *world = *state;
    static const char enters[] = "{\"name\":\"b\",\"id\":\"1\",\"parties\":1}";
    assert_int_equal(coord_world_guarded(world, "k", NULL, 0, "barrier.enter", enters), OUTCOME_CREATED);
    assert_int_equal(coord_world_guarded(world, "k", NULL, 0, "barrier.enter", enters), OUTCOME_CREATED);
    assert_true(world->replayed);
    assert_int_equal(DO("lease.revoke", "{\"id\":\"L800000\"}"), OUTCOME_NOTHING);
    assert_int_equal(coord_world_guarded(world, "k", NULL, 0, "barrier.enter", enters), OUTCOME_LEASE_OVER);
}

/* The last request begins to wait, and then finds a waiter whose fence has ended, which breaks the round. */
static void a_wait_can_end_in_the_entry_that_began_it(void **state)
{
#define PARTY(id) "{\"name\":\"step\",\"id\":\"" id "\",\"parties\":2,\"wait\":\"1m\"}"
    struct coord_world *world = *state;
    assert_int_equal(DO("lock.acquire", "{\"name\":\"shard\"}"), OUTCOME_CREATED);
    uint64_t token = world->index;
    assert_int_equal(DO("barrier.enter", PARTY("a")), WAITS);
    assert_int_equal(DO("barrier.enter", PARTY("b")), OUTCOME_CREATED);
    assert_int_equal(coord_world_guarded(world, NULL, "shard", token, "barrier.enter", PARTY("a")), WAITS);
    assert_int_equal(DO("barrier.enter", PARTY("c")), WAITS);
    assert_int_equal(DO("lock.break", "{\"name\":\"shard\"}"), OUTCOME_OK);
    assert_int_equal(coord_world_guarded(world, "k", NULL, 0, "barrier.enter", PARTY("b")),
                     OUTCOME_BARRIER_BROKEN);
    assert_int_equal(world->others, 2);
    assert_int_equal(coord_world_guarded(world, "k", NULL, 0, "barrier.enter", PARTY("b")), WAITS);
}

static void it_can_also_end_there_at_level_8(void **state)
{
    level_begin(((struct coord_world *)*state)->rows, 8);
    a_wait_can_end_in_the_entry_that_began_it(state);
}

static void an_entry_without_budget_defers_its_blocked_requests(void **state)
{
    struct coord_world *world = *state;
    struct apply apply;
    void *args;
    DO("once.begin", "{\"name\":\"a\"}");
    assert_int_equal(DO("once.begin", "{\"name\":\"a\",\"wait\":\"1m\"}"), WAITS);
    const struct operation *fail = read_command(world, "once.fail", "{\"name\":\"a\",\"token\":8}", &args);
    apply_begin(&apply, world->rows, &world->arena, ++world->index, 1, world->time_ms);
    apply.bytes_moved = MOVED_DEFER;
    coord_apply(&apply, &(struct command){.operation = fail, .args = args});
    assert_ptr_equal(apply.answers.first, apply.answers.last);
    DO("pulse", "{}");
    assert_int_equal(world->other_outcome, OUTCOME_CREATED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        COORD_TEST(all_are_told_though_one_entry_cannot),
        COORD_TEST(a_transaction_serves_nobody_else),
        COORD_TEST(one_transaction_begins_once),
        COORD_TEST(the_answer_after_a_wait_is_kept),
        COORD_TEST(a_place_that_is_over_is_not_given_again),
        COORD_TEST(a_wait_can_end_in_the_entry_that_began_it),
        COORD_TEST(it_can_also_end_there_at_level_8),
        COORD_TEST(an_entry_without_budget_defers_its_blocked_requests),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
