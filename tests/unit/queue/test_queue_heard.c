// links: api lib support
/* Claims whose worker was never told of them, or left on purpose: what becomes of the tasks. */
#include "coord/level.h"
#include "tests/unit/queue/queue_waits_test.h"

static void client_gone(struct coord_world *world, uint64_t request)
{
    DO("wait.cancel", "{'index':%llu,'reason':'client_gone'}", N(request));
}

static void a_group_goes_on_with_the_same_task(void **state)
{
    struct coord_world *world = *state;
    begin_session(world, 1);
    DO("queue.put", "{" Q ",'group_on_fail':'skip'}");
    uint64_t request = wait_with(world, "");
    DO("queue.enqueue", "{" Q ",'group':'g'}");
    DO("queue.enqueue", "{" Q ",'group':'g'}");
    assert_state(world, 1, TASK_CLAIMED);
    client_gone(world, request);
    assert_as_it_was(world, 1);
    assert_true(claim(world));
    assert_state(world, 1, TASK_CLAIMED);
    assert_false(claim(world));
}

static void it_takes_its_key_again(void **state)
{
    struct coord_world *world = *state;
    begin_session(world, 1);
    uint64_t request = wait_with(world, "");
    DO("queue.enqueue", "{" Q ",'key':'k','dedup':'waiting'}");
    client_gone(world, request);
    assert_int_equal(DO("queue.enqueue", "{" Q ",'key':'k','dedup':'waiting'}"), OUTCOME_OK);
    SAYS("\"id\":\"1\"");
    assert_true(claim(world));
    assert_int_equal(DO("queue.enqueue", "{" Q ",'key':'k','dedup':'waiting'}"), OUTCOME_CREATED);
}

/* Unless another has it since. */
static void or_leaves_it_to_another(void **state)
{
    struct coord_world *world = *state;
    begin_session(world, 1);
    uint64_t request = wait_with(world, "");
    DO("queue.enqueue", "{" Q ",'key':'k','dedup':'waiting'}");
    assert_int_equal(DO("queue.enqueue", "{" Q ",'key':'k','dedup':'waiting'}"), OUTCOME_CREATED);
    client_gone(world, request);
    assert_as_it_was(world, 1);
    assert_false(task_of(world, 1).owns_key);
}

static void asked_to_stop_before_it_was_heard_it_is_cancelled(void **state)
{
    struct coord_world *world = *state;
    begin_session(world, 1);
    uint64_t request = wait_with(world, "");
    DO("queue.enqueue", "{" Q "}");
    DO("queue.cancel", "{" Q ",'id':'1'}");
    assert_state(world, 1, TASK_CLAIMED);
    client_gone(world, request);
    assert_state(world, 1, TASK_CANCELLED);
}

static void its_time_to_live_goes_on(void **state)
{
    struct coord_world *world = *state;
    begin_session(world, 1);
    uint64_t request = wait_with(world, "");
    DO("queue.enqueue", "{" Q ",'ttl':'5s'}");
    pass(world, 4000);
    client_gone(world, request);
    assert_as_it_was(world, 1);
    pass(world, 1000);
    assert_state(world, 1, TASK_EXPIRED);
}

static void a_timeout_before_it_was_heard_is_no_loss(void **state)
{
    struct coord_world *world = *state;
    begin_session(world, 1);
    wait_with(world, "");
    DO("queue.enqueue", "{" Q ",'timeout':'2s'}");
    pass(world, 2000);
    assert_as_it_was(world, 1);
}

/* --- leases that end --- */

static void who_ends_its_lease_gives_its_tasks_back(void **state)
{
    struct coord_world *world = *state;
    uint64_t lease = new_lease(world);
    DO("queue.enqueue", "{" Q ",'max_losses':1}");
    DO("queue.claim", "{" Q ",'worker':'w','lease':'L%llx'}", N(lease));
    assert_int_equal(DO("lease.revoke", "{'id':'L%llx'}", N(lease)), OUTCOME_NOTHING);
    struct task task = task_of(world, 1);
    assert_int_equal(task.state, TASK_READY);
    assert_int_equal(task.losses, 0);
    assert_int_equal(task.releases, 1);
    DO("queue.claim", "{" Q ",'worker':'w'}");
    expire_lease(world, task_of(world, 1).lease);
    assert_state(world, 1, TASK_DEAD);
}

static void before_it_was_heard_that_costs_nothing(void **state)
{
    struct coord_world *world = *state;
    char with[40];
    uint64_t lease = new_lease(world);
    begin_session(world, 1);
    snprintf(with, sizeof with, ",'lease':'L%llx'", N(lease));
    wait_with(world, with);
    DO("queue.enqueue", "{" Q "}");
    assert_state(world, 1, TASK_CLAIMED);
    DO("lease.revoke", "{'id':'L%llx'}", N(lease));
    assert_as_it_was(world, 1);
}

/* Both got a task in one entry, so that the tokens are the same. */
static void what_another_claim_on_its_lease_got_stays(void **state)
{
    struct coord_world *world = *state;
    char with[40];
    uint64_t lease = new_lease(world);
    snprintf(with, sizeof with, ",'lease':'L%llx'", N(lease));
    begin_session(world, 1);
    uint64_t gone = wait_with(world, with);
    begin_session(world, 2);
    uint64_t heard = wait_with(world, with);
    DO("queue.enqueue_many", "{" Q ",'tasks':[{},{}]}");
    DO("wait.take", "{'index':%llu}", N(heard));
    client_gone(world, gone);
    assert_as_it_was(world, 1);
    assert_state(world, 2, TASK_CLAIMED);
}

static void at_level_1_it_loses_them(void **state)
{
    struct coord_world *world = *state;
    level_begin(world->rows, 1);
    uint64_t lease = new_lease(world);
    DO("queue.enqueue", "{" Q ",'max_losses':1}");
    DO("queue.claim", "{" Q ",'worker':'w','lease':'L%llx'}", N(lease));
    DO("lease.revoke", "{'id':'L%llx'}", N(lease));
    assert_state(world, 1, TASK_DEAD);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        COORD_TEST(a_group_goes_on_with_the_same_task),
        COORD_TEST(it_takes_its_key_again),
        COORD_TEST(or_leaves_it_to_another),
        COORD_TEST(asked_to_stop_before_it_was_heard_it_is_cancelled),
        COORD_TEST(its_time_to_live_goes_on),
        COORD_TEST(a_timeout_before_it_was_heard_is_no_loss),
        COORD_TEST(who_ends_its_lease_gives_its_tasks_back),
        COORD_TEST(before_it_was_heard_that_costs_nothing),
        COORD_TEST(what_another_claim_on_its_lease_got_stays),
        COORD_TEST(at_level_1_it_loses_them),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
