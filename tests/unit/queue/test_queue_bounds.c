// links: api lib support
/* What one entry does at most, and what a queue that nobody uses costs. */
#include "tests/unit/queue/queue_finish_test.h"
#include "coord/thresholds.h"

static uint64_t over(struct coord_world *world)
{
    struct queue queue = queue_of(world, "q");
    uint64_t count = 0;
    for (size_t state = TASK_DONE; state <= TASK_STATES; state++) count += queue.row.counts[state];
    return count;
}

/* --- retention --- */

static void a_sweep_forgets_some_an_entry_whatever_their_states(void **state)
{
    struct coord_world *world = *state;
    DO("queue.put", "{" Q ",'retain_cancelled':'10s'}");
    DO("queue.enqueue", "{" Q "}");
    enqueue_alike(world, 260, "'after':['1']");
    DO("queue.cancel", "{" Q ",'id':'1'}");
    enqueue_alike(world, 260, "'ttl':'1s'");
    pass(world, 5000);
    assert_int_equal(over(world), 521);
    world->time_ms += 20000;
    for (uint64_t before = 521; before; before = over(world)) {
        assert_true(coord_timer_ms(world->rows) <= ++world->time_ms);
        DO("due", "{}");
        assert_in_range(before - over(world), 1, thresholds.task_step);
    }
    coord_check(world->rows, &world->arena);
}

static void a_shorter_retention_counts_at_once(void **state)
{
    struct coord_world *world = *state;
    DO("queue.enqueue", "{" Q "}");
    DO("queue.cancel", "{" Q ",'id':'1'}");
    pass(world, 3600 * 1000);
    assert_state(world, 1, TASK_CANCELLED);
    DO("queue.put", "{" Q ",'retain_cancelled':'60s'}");
    pass(world, 60000);
    assert_state(world, 1, 0);
    coord_check(world->rows, &world->arena);
}

static void what_is_still_needed_is_not_looked_at_all_the_time(void **state)
{
    struct coord_world *world = *state;
    DO("queue.put", "{" Q ",'retain_done':0}");
    finish(world, "queue.complete", 1, enqueue_and_claim(world, ""), "");
    DO("queue.enqueue", "{" Q "}");
    assert_state(world, 1, TASK_DONE);
    DO("queue.enqueue", "{" Q ",'after':['1','2']}");
    pass(world, 3600 * 1000);
    uint64_t before = world->index;
    pass(world, 24 * 3600 * 1000);
    assert_state(world, 1, TASK_DONE);
    assert_in_range(world->index - before, 1, 24 * 60 + 10);
    DO("queue.cancel", "{" Q ",'id':'3'}");
    pass(world, 61000);
    assert_state(world, 1, 0);
    coord_check(world->rows, &world->arena);
}

/* --- purge --- */

static void a_purge_cancels_no_more_than_its_limit(void **state)
{
    struct coord_world *world = *state;
    enqueue_alike(world, 20, "");
    for (unsigned id = 1; id <= 20; id++) DO("queue.enqueue", "{'queue':'other','after':['%u']}", id);
    assert_int_equal(DO("queue.purge", "{" Q ",'limit':5}"), OUTCOME_OK);
    SAYS("\"more\":true");
    assert_int_equal(over(world), 5);
}

/* --- sharing out --- */

static void the_end_of_a_lease_with_many_tasks_shares_out_bounded_answers(void **state)
{
    struct coord_world *world = *state;
    static char large[100001];
    memset(large, 'x', sizeof large - 1);
    DO("queue.put", "{" Q ",'concurrency':90,'backoff':'1h','backoff_max':'1h'}");
    enqueue_alike(world, 90, "");
    DO("queue.claim", "{" Q ",'max':90}");
    for (int i = 0; i < 90; i++) {
        DO("queue.enqueue", "{" Q ",'payload':'%s'}", large);
        DO("queue.claim", "{" Q ",'wait':'60s'}");
    }
    lose(world, 1);
    assert_in_range(world->others, 80, 84);
    settle(world);
    assert_int_equal(queue_of(world, "q").row.waiters, 0);
    assert_int_equal(queue_of(world, "q").row.counts[TASK_CLAIMED], 90);
    coord_check(world->rows, &world->arena);
}

/* A lower limit has made suspects of all that a worker has, of two queues in turn: the end of each looks at
 * what its lease has. */
static void the_end_of_a_lease_with_many_suspects_is_no_long_entry(void **state)
{
    static const char *const queues[] = {"q", "r"};
    struct coord_world *world = *state;
    struct lease_expire_item item;
    struct lease_expire_args args = {1, {&item, 1}};
    struct apply apply;
    world->is_large = true;
    for (int i = 0; i < 2; i++) DO("queue.put", "{'queue':'%s','backoff':0}", queues[i]);
    for (int i = 0; i < 1000; i++) DO("queue.enqueue", "{'queue':'%s'}", queues[i % 2]);
    for (int round = 0; round < 2; round++) {
        DO("lease.create", "{'ttl':'24h'}");
        item.lease = world->index << LEASE_ENTRY_BITS;
        for (int i = 0; i < 4; i++)
            DO("queue.claim", "{'queue':'%s','max':250,'lease':'L%llx'}", queues[i % 2],
               (unsigned long long)item.lease);
        item.generation = world->index;
        for (int i = 0; i < 2 && round; i++) DO("queue.patch", "{'queue':'%s','max_losses':2}", queues[i]);
        apply_begin(&apply, world->rows, &world->arena, ++world->index, 1, world->time_ms);
        coord_apply(&apply, &(struct command){world->time_ms, operation_lease_expire, 0, 0, &args, {0}});
        for (int i = 0; i < 2; i++) assert_int_equal(queue_of(world, queues[i]).row.counts[TASK_CLAIMED], 0);
        assert_in_range(arena_size(&world->arena), 1, 4 * 1024 * 1024);
        arena_reset(&world->arena);
    }
    coord_check(world->rows, &world->arena);
}

/* A worker has many tasks on its lease, a suspect among them, and waits for more: there are only suspects,
 * which it may not take. No entry looks at all of them again. */
static void a_claim_that_waits_in_vain_costs_others_little(void **state)
{
    enum { TASKS = 1000, SUSPECTS = 500 };
    struct coord_world *world = *state;
    struct apply apply;
    void *args;
    world->is_large = true;
    enqueue_alike(world, SUSPECTS, "'max_losses':2");
    for (uint64_t id = 1; id <= SUSPECTS; id += 250) {
        DO("queue.claim", "{" Q ",'max':250}");
        lose(world, id);
    }
    enqueue_alike(world, TASKS, "'priority':0");
    DO("lease.create", "{'ttl':'24h'}");
    unsigned long long lease = world->index << LEASE_ENTRY_BITS;
    for (int i = 0; i < TASKS; i += 250) DO("queue.claim", "{" Q ",'max':250,'lease':'L%llx'}", lease);
    pass(world, 60 * 1000);
    DO("queue.claim", "{" Q ",'lease':'L%llx'}", lease);
    assert_int_equal(DO("queue.claim", "{" Q ",'wait':'1m','lease':'L%llx'}", lease), 0);
    settle(world);
    DO("queue.enqueue", "{" Q ",'priority':0}"); /* it goes before all of them */
    assert_int_equal(world->others, 1);
    assert_int_equal(DO("queue.claim", "{" Q ",'wait':'1m','lease':'L%llx'}", lease), 0);
    assert_false(coord_has_deferred(world->rows));
    DO("queue.enqueue", "{" Q ",'delay':'1h'}");
    const struct operation *operation =
        read_command(world, "queue.enqueue", json_of("{" Q ",'delay':'1h'}"), &args);
    size_t before = arena_size(&world->arena);
    apply_begin(&apply, world->rows, &world->arena, ++world->index, 1, world->time_ms);
    coord_apply(&apply, &(struct command){world->time_ms, operation, 0, 0, args, {0}});
    assert_int_equal(arena_size(&world->arena), before);
    assert_int_equal(queue_of(world, "q").row.waiters, 1);
    arena_reset(&world->arena);
    coord_check(world->rows, &world->arena);
}

/* --- dead letters --- */

static void tasks_of_a_schedule_with_a_slash_leave_dead_letters(void **state)
{
    struct coord_world *world = *state;
    DO("queue.put", "{" Q ",'dead_letter':'@dead'}");
    DO("queue.put", "{'queue':'@dead','dead_letter':'q'}");
    assert_int_equal(DO("schedule.put", "{'schedule':'team/5','queue':'q','every':'1h'}"), OUTCOME_CREATED);
    assert_int_equal(DO("schedule.run", "{'schedule':'team/5'}"), OUTCOME_CREATED);
    finish(world, "queue.fail", 1, claim(world), ",'permanent':true");
    assert_text(task_of(world, 2).queue, "@dead");
    DO("queue.claim", "{'queue':'@dead'}");
    DO("queue.fail", "{'queue':'@dead','id':'2','token':%llu,'permanent':true}",
       (unsigned long long)world->index);
    assert_state(world, 2, TASK_DEAD);
    assert_state(world, 3, 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, queue_world_begin, queue_world_end)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_sweep_forgets_some_an_entry_whatever_their_states),
        TEST(a_shorter_retention_counts_at_once),
        TEST(what_is_still_needed_is_not_looked_at_all_the_time),
        TEST(a_purge_cancels_no_more_than_its_limit),
        TEST(the_end_of_a_lease_with_many_tasks_shares_out_bounded_answers),
        TEST(the_end_of_a_lease_with_many_suspects_is_no_long_entry),
        TEST(a_claim_that_waits_in_vain_costs_others_little),
        TEST(tasks_of_a_schedule_with_a_slash_leave_dead_letters),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
