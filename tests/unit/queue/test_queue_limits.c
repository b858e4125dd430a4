// links: api lib support
/* Limits of groups and keys: for tasks that were there before them, for retries, and after a quiet time; and
 * whose turn it is. */
#include "coord/level.h"
#include "tests/unit/queue/queue_finish_test.h"

static void put(struct coord_world *world, const char *more)
{
    enum outcome outcome = DO("queue.put", "{" Q ",'backoff':0,'max_attempts':1000%s}", more);
    assert_true(outcome == OUTCOME_OK || outcome == OUTCOME_CREATED);
    settle(world);
}

/* How many are claimed together. */
static size_t claim_all(struct coord_world *world)
{
    size_t count = 0;
    while (claim(world)) count++;
    return count;
}

static uint64_t claimed_id(struct coord_world *world)
{
    uint64_t token = claim(world);
    for (uint64_t id = 1; token && id < 500; id++)
        if (task_of(world, id).token == token) return id;
    return 0;
}

static void complete(struct coord_world *world, uint64_t id)
{
    assert_int_equal(finish(world, "queue.complete", id, task_of(world, id).token, ""), OUTCOME_OK);
}

/* --- new limits --- */

static void a_new_limit_counts_for_what_is_ready(void **state)
{
    struct coord_world *world = *state;
    put(world, ",'group_concurrency':0");
    enqueue_alike(world, 600, "\"group\":\"g\",\"key\":\"k\",\"dedup\":\"off\"");
    put(world, ",'group_concurrency':1");
    assert_int_equal(claimed_id(world), 1);
    assert_int_equal(claim(world), 0);
    complete(world, 1);
    assert_int_equal(claimed_id(world), 2); /* in their order */
    put(world, ",'group_concurrency':0,'key_concurrency':3");
    assert_int_equal(claim_all(world), 2); /* with the one that is claimed */
}

static void a_new_limit_holds_before_all_tasks_are_visited(void **state)
{
    struct coord_world *world = *state;
    DO("queue.put", "{" Q ",'group_concurrency':0}");
    enqueue_alike(world, 600, "\"group\":\"g\"");
    assert_int_equal(DO("queue.claim", "{" Q ",'worker':'w','max':2}"), OUTCOME_OK);
    DO("queue.put", "{" Q ",'group_concurrency':3}");
    assert_int_equal(DO("queue.claim", "{" Q ",'worker':'w','max':9}"), OUTCOME_OK);
    assert_int_equal(queue_of(world, "q").row.counts[TASK_CLAIMED], 3);
    assert_int_equal(DO("queue.claim", "{" Q ",'worker':'w','max':9,'wait':'1m'}"), 0);
    DO("queue.enqueue", "{" Q ",'group':'g'}");
    settle(world);
    assert_int_equal(queue_of(world, "q").row.counts[TASK_CLAIMED], 3);
}

static void a_lower_limit_counts_for_what_has_passed(void **state)
{
    struct coord_world *world = *state;
    put(world, ",'group_concurrency':3,'key_concurrency':3");
    enqueue_alike(world, 5, "\"group\":\"g\"");
    enqueue_alike(world, 5, "\"key\":\"k\",\"dedup\":\"off\"");
    put(world, ",'group_concurrency':1,'key_concurrency':2");
    assert_int_equal(claim_all(world), 3);
    assert_state(world, 1, TASK_CLAIMED);
    assert_state(world, 2, TASK_READY);
}

static void what_comes_back_keeps_to_a_lower_limit(void **state)
{
    struct coord_world *world = *state;
    put(world, ",'group_concurrency':4");
    enqueue_alike(world, 4, "\"group\":\"g\"");
    assert_int_equal(claim_all(world), 4);
    put(world, ",'group_concurrency':1");
    finish(world, "queue.fail", 1, task_of(world, 1).token, "");
    finish(world, "queue.release", 2, task_of(world, 2).token, "");
    DO("lease.revoke", "{'id':'L%llx'}", (unsigned long long)task_of(world, 3).lease);
    assert_int_equal(claim(world), 0);
    complete(world, 4);
    assert_int_equal(claim_all(world), 1);
}

static void a_head_that_waits_lets_others_go_when_that_is_wanted(void **state)
{
    struct coord_world *world = *state;
    put(world, "");
    enqueue_alike(world, 2, "\"group\":\"g\"");
    finish(world, "queue.fail", 1, claim(world), ",'retry_after':'1h'");
    assert_int_equal(claim(world), 0);
    put(world, ",'group_on_fail':'skip'");
    assert_int_equal(claimed_id(world), 2);
}

/* --- rates --- */

/* How many are handed out in 10 s, when each comes back at once; how: NULL: by the end of its lease. */
static size_t handed_out(struct coord_world *world, const char *how)
{
    size_t count = 0;
    for (uint64_t end_ms = world->time_ms + 10000; world->time_ms < end_ms; pass(world, 100))
        for (uint64_t id, tries = 0; tries < 5 && (id = claimed_id(world)); tries++, count++)
            if (how)
                finish(world, how, id, task_of(world, id).token, "");
            else
                DO("lease.revoke", "{'id':'L%llx'}", (unsigned long long)task_of(world, id).lease);
    return count;
}

static void a_rate_holds_for_what_comes_back(void **state)
{
    struct coord_world *world = *state;
    static const char *const limits[] = {",'group_rate':1", ",'key_rate':1"};
    put(world, "");
    DO("queue.enqueue", "{" Q ",'group':'g','key':'k'}");
    for (size_t i = 0; i < 2; i++) {
        put(world, limits[i]);
        assert_in_range(handed_out(world, "queue.fail"), 9, 11);
        assert_in_range(handed_out(world, "queue.release"), 9, 11);
        assert_in_range(handed_out(world, NULL), 9, 11);
    }
}

/* The next of its key has passed, and is as good as handed out. */
static void what_is_left_does_not_go_with_the_next(void **state)
{
    struct coord_world *world = *state;
    put(world, ",'key_rate':1");
    enqueue_alike(world, 2, "\"key\":\"k\",\"dedup\":\"off\"");
    assert_int_equal(claimed_id(world), 1);
    pass(world, 1500);
    DO("lease.revoke", "{'id':'L%llx'}", (unsigned long long)task_of(world, 1).lease);
    assert_int_equal(claim_all(world), 1);
}

static void after_a_quiet_time_there_is_one_burst(void **state)
{
    struct coord_world *world = *state;
    put(world, ",'group_concurrency':0,'group_rate':1,'key_rate':1,'rate_burst':2");
    enqueue_alike(world, 9, "\"group\":\"g\"");
    enqueue_alike(world, 9, "\"key\":\"k\",\"dedup\":\"off\"");
    pass(world, 60000);
    assert_int_equal(claim_all(world), 4);
    pass(world, 1000);
    assert_int_equal(claim_all(world), 2);
    pass(world, 3000);
    assert_int_equal(claim_all(world), 4);
}

/* --- turns --- */

static void groups_of_one_priority_take_turns(void **state)
{
    struct coord_world *world = *state;
    static const uint64_t expected[] = {1, 101, 102, 2, 103, 3, 4, 5};
    put(world, "");
    enqueue_alike(world, 100, "\"group\":\"a\"");
    pass(world, 1000);
    DO("queue.enqueue", "{" Q "}"); /* 101: of no group, it came before those of b */
    pass(world, 1000);
    enqueue_alike(world, 2, "\"group\":\"b\"");
    for (size_t i = 0; i < sizeof expected / sizeof *expected; i++) {
        uint64_t id = claimed_id(world);
        assert_int_equal(id, expected[i]);
        pass(world, 10);
        complete(world, id);
    }
}

/* However old the tasks of the others are. */
static void a_head_that_is_tried_again_has_its_turn(void **state)
{
    struct coord_world *world = *state;
    static const char *const how[] = {"queue.fail", "queue.release"};
    put(world, "");
    enqueue_alike(world, 100, "\"group\":\"a\"");
    DO("queue.enqueue", "{" Q ",'group':'b'}"); /* 101 */
    assert_int_equal(claimed_id(world), 1);
    for (uint64_t i = 0; i < 2; i++) {
        pass(world, 1000);
        complete(world, 1 + i);
        assert_int_equal(claimed_id(world), 101);
        pass(world, 1000);
        finish(world, how[i], 101, task_of(world, 101).token, "");
        assert_int_equal(claimed_id(world), 2 + i);
    }
    pass(world, 1000);
    complete(world, 3);
    assert_int_equal(claimed_id(world), 101);
}

static void at_level_2_all_is_as_it_was(void **state)
{
    struct coord_world *world = *state;
    level_begin(world->rows, 2);
    put(world, ",'group_concurrency':0");
    enqueue_alike(world, 4, "\"group\":\"a\"");
    put(world, "");
    assert_int_equal(claim_all(world), 4);
    for (uint64_t id = 1; id <= 4; id++) complete(world, id);
    enqueue_alike(world, 3, "\"group\":\"a\"");
    pass(world, 1000);
    enqueue_alike(world, 3, "\"group\":\"b\"");
    for (uint64_t id = 5; id <= 10; id++) {
        assert_int_equal(claimed_id(world), id);
        complete(world, id);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        COORD_TEST(a_new_limit_counts_for_what_is_ready),
        COORD_TEST(a_new_limit_holds_before_all_tasks_are_visited),
        COORD_TEST(a_lower_limit_counts_for_what_has_passed),
        COORD_TEST(what_comes_back_keeps_to_a_lower_limit),
        COORD_TEST(a_head_that_waits_lets_others_go_when_that_is_wanted),
        COORD_TEST(a_rate_holds_for_what_comes_back),
        COORD_TEST(what_is_left_does_not_go_with_the_next),
        COORD_TEST(after_a_quiet_time_there_is_one_burst),
        COORD_TEST(groups_of_one_priority_take_turns),
        COORD_TEST(a_head_that_is_tried_again_has_its_turn),
        COORD_TEST(at_level_2_all_is_as_it_was),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
