// links: api lib support
/* Requests that meet a queue whose background work is behind. The thresholds are the released ones. */
#include "tests/unit/queue/queue_world.h"

enum { BACKLOG = 300 };

/* The next task has the ID BACKLOG + 1. */
static void fall_behind(struct coord_world *world)
{
    enqueue_alike(world, BACKLOG, "'delay':1000");
    world->time_ms += 1000;
}

static void assert_group_order(struct coord_world *world, uint64_t first, uint64_t second)
{
    settle(world);
    assert_state(world, second, TASK_READY);
    assert_true(task_of(world, first).holds_group && !task_of(world, second).holds_group);
}

static void a_replaced_task_keeps_its_place_in_the_group(void **state)
{
    struct coord_world *world = *state;
    fall_behind(world);
    DO("queue.enqueue", "{'queue':'q','group':'g','key':'a'}");
    DO("queue.enqueue", "{'queue':'q','group':'g','key':'b'}");
    world->time_ms++;
    DO("queue.enqueue", "{'queue':'q','key':'b','duplicate':'replace','not_before':1000000000000}");
    world->time_ms++;
    DO("queue.enqueue", "{'queue':'q','key':'a','duplicate':'replace'}");
    assert_group_order(world, BACKLOG + 1, BACKLOG + 2);
}

static void a_task_whose_delay_is_removed_follows_its_group(void **state)
{
    struct coord_world *world = *state;
    fall_behind(world);
    DO("queue.enqueue", "{'queue':'q','group':'g'}");
    DO("queue.enqueue", "{'queue':'q','group':'g','key':'b','delay':'1h'}");
    DO("queue.enqueue", "{'queue':'q','key':'b','duplicate':'replace','not_before':1000000000000}");
    assert_group_order(world, BACKLOG + 1, BACKLOG + 2);
}

static void an_unblocked_task_follows_its_group(void **state)
{
    struct coord_world *world = *state;
    fall_behind(world);
    DO("queue.enqueue", "{'queue':'parents'}");
    DO("queue.enqueue", "{'queue':'q','group':'g'}");
    DO("queue.enqueue", "{'queue':'q','group':'g','after':['%d'],'on_dep_fail':'run'}", BACKLOG + 1);
    DO("queue.cancel", "{'queue':'parents','id':'%d'}", BACKLOG + 1);
    DO("pulse", "{}");
    assert_group_order(world, BACKLOG + 2, BACKLOG + 3);
}

static void a_new_dependent_does_not_wait_for_other_groups(void **state)
{
    struct coord_world *world = *state;
    DO("queue.enqueue", "{'queue':'q'}");
    DO("queue.enqueue", "{'queue':'q','group':'other','after':['1']}");
    DO("queue.enqueue", "{'queue':'other','group':'g','after':['1']}");
    int token = (int)claim(world);
    assert_int_equal(DO("txn",
                        "{'then':[{'op':'queue.complete','queue':'q','id':'1','token':%d},"
                        "{'op':'queue.enqueue','queue':'q','group':'g','after':['1']},"
                        "{'op':'queue.enqueue','queue':'q','group':'g'}]}",
                        token),
                     OUTCOME_OK);
    assert_group_order(world, 4, 5);
}

static void a_backlog_does_not_use_up_the_budget_of_a_transaction(void **state)
{
    enum { BATCHES = 3 };
    struct coord_world *world = *state;
    struct buffer json = {0};
    world->is_large = true;
    for (int i = 0; i < BATCHES; i++) {
        enqueue_alike(world, QUEUE_MANY_MAX, "'ttl':1000");
        buffer_printf(&json, "%s{\"op\":\"queue.enqueue_many\",\"queue\":\"q\",\"tasks\":[{}",
                      i ? "]}," : "{\"then\":[");
        for (int task = 1; task < QUEUE_MANY_MAX; task++) buffer_printf(&json, ",{}");
    }
    buffer_add(&json, "]}]}", sizeof "]}]}");
    world->time_ms += 1000;
    enum outcome outcome = coord_world_do(world, "txn", (const char *)json.data);
    buffer_free(&json);
    assert_int_equal(outcome, OUTCOME_OK);
}

/* The eviction repeats until the cancelled task has released its parents, which takes four steps. */
static void an_eviction_does_not_multiply_deferred_work(void **state)
{
    enum { PARENTS = 1000 };
    struct coord_world *world = *state;
    struct buffer after = {0};
    world->is_large = true;
    enqueue_alike(world, PARENTS, "'ttl':1000");
    buffer_printf(&after, "'on_dep_fail':'run','after':['1'");
    for (int id = 2; id <= PARENTS; id++) buffer_printf(&after, ",'%d'", id);
    buffer_add(&after, "]", sizeof "]");
    enqueue_alike(world, 2, (const char *)after.data);
    buffer_free(&after);
    pass(world, 1000);
    DO("quota.put", "{'name':'all','paths':['/queues/*'],'max_bytes':100000}");
    DO("queue.cancel", "{'queue':'q','id':'%d'}", PARENTS + 1);
    assert_int_equal(DO("queue.enqueue", "{'queue':'q'}"), OUTCOME_CREATED);
    uint64_t before = world->index;
    settle(world);
    assert_state(world, PARENTS + 1, 0);
    assert_in_range(world->index - before, 1, 20);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, queue_world_begin, queue_world_end)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_replaced_task_keeps_its_place_in_the_group),
        TEST(a_task_whose_delay_is_removed_follows_its_group),
        TEST(an_unblocked_task_follows_its_group),
        TEST(a_new_dependent_does_not_wait_for_other_groups),
        TEST(a_backlog_does_not_use_up_the_budget_of_a_transaction),
        TEST(an_eviction_does_not_multiply_deferred_work),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
