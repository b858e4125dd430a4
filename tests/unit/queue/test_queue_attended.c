// links: api lib support
/* Claims that wait: who is given nothing any more, and what goes back. */
#include "coord/level.h"
#include "tests/unit/queue/queue_waits_test.h"

/* As the node does when it could not deliver the answer. */
static void unclaim(struct coord_world *world, uint64_t id)
{
    struct task task = task_of(world, id);
    DO("queue.unclaim", "{" Q ",'token':%llu,'lease':'L%llx'}", N(task.token), N(task.lease));
}

static void a_claim_that_nobody_heard_of_counts_for_nothing(void **state)
{
    struct coord_world *world = *state;
    DO("queue.put", "{" Q ",'group_on_fail':'skip'}");
    DO("queue.enqueue", "{" Q ",'group':'g','ttl':'5s'}");
    DO("queue.enqueue", "{" Q ",'group':'g'}");
    assert_true(claim(world));
    pass(world, 4000);
    unclaim(world, 1);
    assert_as_it_was(world, 1);
    assert_true(claim(world));
    assert_state(world, 1, TASK_CLAIMED); /* it has its place, and its group */
    unclaim(world, 1);
    pass(world, 1000);
    assert_state(world, 1, TASK_EXPIRED);
}

static void at_level_1_it_counts_as_released(void **state)
{
    struct coord_world *world = *state;
    level_begin(world->rows, 1);
    DO("queue.enqueue", "{" Q "}");
    assert_true(claim(world));
    unclaim(world, 1);
    assert_int_equal(task_of(world, 1).releases, 1);
    assert_int_equal(task_of(world, 1).attempts, 1);
}

/* It waits for more on a lease that ends: what it had finished is told. */
static void next_tells_what_it_had_finished(void **state)
{
    struct coord_world *world = *state;
    begin_session(world, 1);
    uint64_t lease = new_lease(world);
    DO("queue.enqueue", "{" Q "}");
    DO("queue.next", "{" Q ",'done':[{'id':'1','token':%llu}],'claim':{'wait':'1m','lease':'L%llx'}}",
       N(claim(world)), N(lease));
    assert_int_equal(world->outcome, 0);
    expire_lease(world, lease);
    assert_int_equal(world->others, 1);
    assert_int_equal(world->other_outcome, OUTCOME_OK);
}

/* --- who waits --- */

static void who_was_fenced_off_gets_nothing(void **state)
{
    struct coord_world *world = *state;
    begin_session(world, 1);
    DO("lock.acquire", "{'name':'a'}");
    assert_int_equal(coord_world_guarded(world, NULL, "a", world->index, "queue.claim",
                                         "{\"queue\":\"q\",\"wait\":\"1m\"}"),
                     0);
    uint64_t request = world->index;
    DO("lock.break", "{'name':'a'}");
    DO("queue.enqueue", "{" Q "}");
    assert_int_equal(world->other_index, request);
    assert_int_equal(world->other_outcome, OUTCOME_FENCED);
    assert_as_it_was(world, 1);
}

/* It is attached to the lease alone, which the worker renews for other things. */
static void the_dead_get_nothing_when_the_level_has_risen(void **state)
{
    struct coord_world *world = *state;
    char with[40];
    level_begin(world->rows, 1);
    begin_session(world, 1);
    snprintf(with, sizeof with, ",'lease':'L%llx'", N(new_lease(world)));
    wait_with(world, with);
    begin_session(world, 1);
    level_begin(world->rows, 2);
    DO("queue.enqueue", "{" Q "}");
    assert_int_equal(world->other_outcome, OUTCOME_SESSION_OVER);
    assert_as_it_was(world, 1);
    assert_int_equal(queue_of(world, "q").row.waiters, 0);
}

static void at_level_1_they_do(void **state)
{
    struct coord_world *world = *state;
    char with[40];
    level_begin(world->rows, 1);
    begin_session(world, 1);
    snprintf(with, sizeof with, ",'lease':'L%llx'", N(new_lease(world)));
    wait_with(world, with);
    begin_session(world, 1);
    DO("queue.enqueue", "{" Q "}");
    assert_state(world, 1, TASK_CLAIMED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        COORD_TEST(a_claim_that_nobody_heard_of_counts_for_nothing),
        COORD_TEST(at_level_1_it_counts_as_released),
        COORD_TEST(next_tells_what_it_had_finished),
        COORD_TEST(who_was_fenced_off_gets_nothing),
        COORD_TEST(the_dead_get_nothing_when_the_level_has_risen),
        COORD_TEST(at_level_1_they_do),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
