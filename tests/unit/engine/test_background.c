// links: api lib support
/* Background work takes turns, and reads see the deadlines that the log has passed. */
#include "coord/lease/lease.h"
#include "tests/support/small_slices.h"
#include "tests/unit/access/access_world.h"

enum { MANY = 40 };

#define OK(...) EXPECT(OUTCOME_OK, NULL, __VA_ARGS__)
#define CREATED(...) EXPECT(OUTCOME_CREATED, NULL, __VA_ARGS__)

static int set_up(void **state)
{
    thresholds = thresholds_released();
    thresholds.timers = thresholds.deferred_steps = thresholds.task_step = 4;
    thresholds.turn_steps = 2;
    struct coord_world *world = *state = coord_world_new();
    SEND(NULL, "lease.session", "{'node':1,'nonce':1,'ttl':10000}");
    world->origin = lease_session_of(world->rows, 1);
    return 0;
}

static uint64_t count(struct coord_world *world, const char *queue, const char *state)
{
    OK("queue.get", "{'queue':'%s'}", queue);
    const char *field = strstr((const char *)world->answer.data, state);
    CHECK(field);
    return strtoull(field + strlen(state) + 2, NULL, 10);
}

static void a_queue_with_many_timers_delays_no_other(void **state)
{
    struct coord_world *world = *state;
    for (ull i = 0; i < MANY; i++) {
        CREATED("queue.enqueue", "{'queue':'large','delay':%llu}", 1 + i);
        CREATED("queue.enqueue", "{'queue':'large','not_before':%llu}", world->time_ms + 1 + i);
    }
    CREATED("queue.enqueue", "{'queue':'small','delay':500}");
    world->time_ms += 1000;
    OK("due", "{}");
    assert_int_equal(count(world, "small", "ready"), 1);
    assert_in_range(count(world, "large", "ready"), 2, 4);
    pass_time(world, 0);
    assert_int_equal(count(world, "large", "ready"), 2 * MANY);
}

static void setting_the_clock_back_ends_a_backlog(void **state)
{
    struct coord_world *world = *state;
    for (int i = 0; i < MANY; i++)
        CREATED("queue.enqueue", "{'queue':'q','not_before':%llu}", (ull)world->time_ms + 1000);
    OK("clock.set", "{'time':%llu}", (ull)world->time_ms + 60000);
    OK("due", "{}");
    OK("clock.set", "{'time':%llu}", (ull)world->time_ms);
    pass_time(world, 999);
    assert_int_equal(count(world, "q", "ready"), 4);
    pass_time(world, 1);
    assert_int_equal(count(world, "q", "ready"), MANY);
}

/* Leaves one piece of deferred work for each parent. `first` is the next task ID. */
static void cancel_parents(struct coord_world *world, const char *queue, int first, int parents)
{
    for (int id = first; id < first + 2 * parents; id += 2) {
        CREATED("queue.enqueue", "{'queue':'%s'}", queue);
        CREATED("queue.enqueue", "{'queue':'%s','after':['%d'],'on_dep_fail':'run'}", queue, id);
        OK("queue.cancel", "{'queue':'%s','id':'%d'}", queue, id);
    }
}

static void release_to_readers(struct coord_world *world, int readers)
{
    CREATED("lock.acquire", "{'name':'l'}");
    ull token = world->index;
    while (readers--) EXPECT(WAITS, NULL, "lock.acquire", "{'name':'l','mode':'shared','wait':1000}");
    SEND(NULL, "lock.release", "{'name':'l','token':%llu}", token);
}

static void grants_go_first_and_queues_take_turns(void **state)
{
    struct coord_world *world = *state;
    cancel_parents(world, "large", 1, MANY);
    cancel_parents(world, "small", 1 + 2 * MANY, 1);
    release_to_readers(world, 2);
    OK("pulse", "{}");
    assert_int_equal(world->others, 1);
    assert_int_equal(count(world, "small", "ready"), 1);
    assert_int_equal(count(world, "large", "ready"), 1);
    thresholds = thresholds_released();
    OK("pulse", "{}");
    assert_false(coord_has_deferred(world->rows));
}

static void grants_do_not_starve_other_work(void **state)
{
    struct coord_world *world = *state;
    thresholds.deferred_steps = 1;
    release_to_readers(world, 10);
    cancel_parents(world, "q", 1, 10);
    for (int i = 0; i < 6; i++) {
        OK("pulse", "{}");
        assert_int_equal(world->others, i % 2 == 0);
    }
    assert_int_equal(count(world, "q", "ready"), 3);
}

static void a_backlog_of_level_7_is_finished(void **state)
{
    struct coord_world *world = *state;
    level_begin(world->rows, 7);
    for (int i = 0; i < 10; i++) CREATED("queue.enqueue", "{'queue':'old','ttl':1000}");
    cancel_parents(world, "q", 11, 10);
    level_begin(world->rows, LEVEL_NEWEST);
    cancel_parents(world, "q", 31, 10);
    OK("queue.claim", "{'queue':'old'}");
    world->time_ms += 1000;
    OK("queue.claim", "{'queue':'old'}");
    SAYS("\"tasks\":[]");
    pass_time(world, 0);
    run_deferred(world);
    assert_int_equal(count(world, "old", "expired"), 9);
    assert_int_equal(count(world, "q", "ready"), 20);
}

static void a_waiting_claim_gets_the_task_after_the_expired_ones(void **state)
{
    struct coord_world *world = *state;
    thresholds.dispatch_skipped = 2;
    for (int i = 0; i < MANY; i++) CREATED("queue.enqueue", "{'queue':'q','ttl':1000}");
    CREATED("queue.enqueue", "{'queue':'q'}");
    world->time_ms += 1000;
    EXPECT(WAITS, NULL, "queue.claim", "{'queue':'q','wait':1000}");
    pass_time(world, 0);
    assert_int_equal(count(world, "q", "expired"), MANY);
    assert_int_equal(count(world, "q", "claimed"), 1);
}

static void dispatch_continues_while_new_limits_are_applied(void **state)
{
    struct coord_world *world = *state;
    for (int i = 0; i < MANY; i++) CREATED("queue.enqueue", "{'queue':'q','key':'k%d','dedup':'off'}", i % 3);
    OK("queue.put", "{'queue':'q','key_concurrency':1}");
    assert_true(coord_has_deferred(world->rows));
    OK("queue.claim", "{'queue':'q','max':100}");
    assert_int_equal(count(world, "q", "claimed"), 3);
}

/* The reader's clock may be ahead, and a vote with an earlier time could still commit. */
static void a_read_follows_the_log_and_not_its_clock(void **state)
{
    struct coord_world *world = *state;
    CREATED("commit.begin", "{'name':'c','participants':['a'],'timeout':1000}");
    world->time_ms += 1000;
    OK("commit.get", "{'name':'c'}");
    SAYS("preparing");
    OK("commit.begin", "{'name':'c','participants':['a'],'timeout':1000}");
    SAYS("aborted");
    OK("commit.get", "{'name':'c'}");
    SAYS("aborted");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, coord_world_tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_queue_with_many_timers_delays_no_other),
        TEST(setting_the_clock_back_ends_a_backlog),
        TEST(grants_go_first_and_queues_take_turns),
        TEST(grants_do_not_starve_other_work),
        TEST(a_backlog_of_level_7_is_finished),
        TEST(a_waiting_claim_gets_the_task_after_the_expired_ones),
        TEST(dispatch_continues_while_new_limits_are_applied),
        TEST(a_read_follows_the_log_and_not_its_clock),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
