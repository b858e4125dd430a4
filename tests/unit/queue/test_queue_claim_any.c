// links: api lib support
/* Claims on several queues. The world checks the invariants of their rows after each command. */
#include "tests/unit/queue/queue_waits_test.h"

#define AB "'queues':['a','b']"

static void enqueue(struct coord_world *world, const char *queues)
{
    for (; *queues; queues++)
        assert_int_equal(DO("queue.enqueue", "{'queue':'%c'}", *queues), OUTCOME_CREATED);
}

static void assert_served(struct coord_world *world, const char *order, const char *queues)
{
    for (; *queues; queues++) {
        DO("queue.claim_any", "{'queues':['a','b','c'],'order':'%s'}", order);
        SAYS(json_of("'queue':'%c','ends_in_ms':null,'nominal':null}]", *queues));
    }
}

static uint64_t wait_for_both(struct coord_world *world)
{
    assert_int_equal(DO("queue.claim_any", "{" AB ",'wait':'1m'}"), 0);
    return world->index;
}

static void assert_waiting(struct coord_world *world, int count)
{
    for (const char *queue = "ab"; *queue; queue++) {
        coord_world_ask(world, "queue.get", json_of("{'queue':'%c'}", *queue));
        SAYS(json_of("'waiting_claims':%d,", count));
    }
}

static void fair_claims_rotate_and_strict_claims_follow_the_list(void **state)
{
    struct coord_world *world = *state;
    enqueue(world, "cccbaaa");
    assert_served(world, "fair", "abcacac");
    enqueue(world, "ccbbaa");
    assert_served(world, "strict", "a");
    DO("queue.pause", "{'queue':'a'}");
    assert_served(world, "strict", "bbc");
    DO("queue.resume", "{'queue':'a'}");
    assert_served(world, "strict", "ac");
}

static void a_waiting_claim_is_served_once_and_in_order_of_arrival(void **state)
{
    struct coord_world *world = *state;
    uint64_t first = wait_for_both(world);
    DO("queue.claim", "{'queue':'b','wait':'1m'}");
    wait_for_both(world);
    enqueue(world, "bbaa");
    for (uint64_t i = 0; i < 3; i++) assert_int_equal(task_of(world, 1 + i).request, first + i);
    assert_state(world, 4, TASK_READY);
    assert_waiting(world, 0);
}

static void a_rate_limit_costs_one_entry_for_each_task(void **state)
{
    struct coord_world *world = *state;
    DO("queue.put", "{'queue':'b','rate':2}");
    enqueue(world, "bbbbbbbbbbbb");
    assert_served(world, "fair", "b");
    for (int i = 0; i < 50; i++) wait_for_both(world);
    uint64_t before = world->index;
    pass(world, 5000);
    assert_int_equal(world->index - before, 10);
    assert_waiting(world, 40);
}

static void a_wait_outlasts_a_pause_and_a_deletion(void **state)
{
    struct coord_world *world = *state;
    wait_for_both(world);
    wait_for_both(world);
    DO("queue.pause", "{'queue':'b'}");
    enqueue(world, "b");
    assert_int_equal(DO("queue.delete", "{'queue':'a'}"), OUTCOME_OK);
    assert_state(world, 1, TASK_READY);
    DO("queue.resume", "{'queue':'b'}");
    assert_state(world, 1, TASK_CLAIMED);
    assert_int_equal(coord_world_ask(world, "queue.get", json_of("{'queue':'a'}")), OUTCOME_QUEUE_NOT_FOUND);
    enqueue(world, "a");
    assert_state(world, 2, TASK_CLAIMED);
}

static void a_dead_letter_serves_a_claim_that_also_waits_in_its_source(void **state)
{
    struct coord_world *world = *state;
    DO("queue.put", "{'queue':'a','dead_letter':'b'}");
    enqueue(world, "a");
    assert_served(world, "fair", "a");
    uint64_t token = wait_for_both(world) - 1;
    DO("queue.fail", "{'queue':'a','id':'1','token':%llu,'permanent':true}", N(token));
    assert_state(world, 2, TASK_CLAIMED);
    assert_waiting(world, 0);
}

static void every_end_of_a_wait_leaves_all_queues(void **state)
{
    struct coord_world *world = *state;
    uint64_t session = begin_session(world, 1), lease = new_lease(world);
    world->origin = session;
    DO("wait.cancel", "{'index':%llu,'reason':'timeout'}", N(wait_for_both(world)));
    DO("wait.cancel", "{'index':%llu,'reason':'client_gone'}", N(wait_for_both(world)));
    DO("queue.claim_any", "{'queues':['b','a'],'wait':'1m','lease':'L%llx'}", N(lease));
    wait_for_both(world);
    assert_waiting(world, 2);
    expire_lease(world, lease);
    assert_waiting(world, 1);
    expire_lease(world, session);
    assert_waiting(world, 0);
    assert_int_equal(rows_count(world->rows, key_of(KEY_ATTACHMENT)), 0);
}

static void an_undelivered_task_goes_to_the_next_claim_and_a_retry_replays_it(void **state)
{
    struct coord_world *world = *state;
    const char *request = "{\"queues\":[\"a\",\"b\"],\"wait\":\"1m\"}";
    world->origin = begin_session(world, 1);
    uint64_t gone = wait_for_both(world);
    coord_world_guarded(world, "key", NULL, 0, "queue.claim_any", request);
    enqueue(world, "b");
    DO("wait.cancel", "{'index':%llu,'reason':'client_gone'}", N(gone));
    DO("wait.take", "{'index':%llu}", N(gone + 1));
    enqueue(world, "a");
    assert_int_equal(coord_world_guarded(world, "key", NULL, 0, "queue.claim_any", request), OUTCOME_OK);
    SAYS(json_of("'attempt':1,"));
    SAYS(json_of("'queue':'b','ends_in_ms':null,'nominal':null}]"));
    assert_as_it_was(world, 2);
}

static void next_claims_from_another_queue_on_the_same_lease(void **state)
{
    struct coord_world *world = *state;
    enqueue(world, "aab");
    assert_served(world, "fair", "a");
    struct task task = task_of(world, 1);
    const char *format = "{'queue':'a','done':[{'id':'1','token':%llu}],'claim':{" AB ",'lease':'L%llx'%s}}";
    assert_int_equal(DO("queue.next", format, N(task.token), N(task.lease), ",'wait':1"), OUTCOME_SENSELESS);
    assert_state(world, 1, TASK_CLAIMED);
    DO("queue.next", format, N(task.token), N(task.lease), "");
    SAYS(json_of("'state':'done'}],'queue':'b'"));
    assert_int_equal(task_of(world, 3).lease, task.lease);
    assert_int_equal(rows_count(world->rows, key_of(KEY_ATTACHMENT)), 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        COORD_TEST(fair_claims_rotate_and_strict_claims_follow_the_list),
        COORD_TEST(a_waiting_claim_is_served_once_and_in_order_of_arrival),
        COORD_TEST(a_rate_limit_costs_one_entry_for_each_task),
        COORD_TEST(a_wait_outlasts_a_pause_and_a_deletion),
        COORD_TEST(a_dead_letter_serves_a_claim_that_also_waits_in_its_source),
        COORD_TEST(every_end_of_a_wait_leaves_all_queues),
        COORD_TEST(an_undelivered_task_goes_to_the_next_claim_and_a_retry_replays_it),
        COORD_TEST(next_claims_from_another_queue_on_the_same_lease),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
