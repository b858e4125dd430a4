// links: api lib support
/* What a queue keeps of finished attempts: long errors, and the default number of results. */
#include "tests/unit/queue/queue_waits_test.h"

/* Errors differ only at their end. */
#define LONG_ERROR "'error':'Traceback\\n%016374d'"

static void fail_with(struct coord_world *world, int number)
{
    assert_int_equal(
        DO("queue.fail", "{" Q ",'id':'1','token':%llu," LONG_ERROR "}", N(claim(world)), number),
        OUTCOME_OK);
}

static void the_history_and_the_dead_letter_keep_whole_errors(void **state)
{
    struct coord_world *world = *state;
    DO("queue.put", "{" Q ",'backoff':0,'dead_letter':'d'}");
    enqueue_alike(world, 1, "");
    for (int attempt = 1; attempt <= 10; attempt++) fail_with(world, attempt);
    assert_int_equal(queue_of(world, "q").row.bytes / QUEUE_ERROR_MAX, QUEUE_ATTEMPTS_KEPT);
    assert_int_equal(DO("queue.delete", "{" Q "}"), OUTCOME_OK);
    coord_world_ask(world, "queue.get_task", json_of("{'queue':'d','id':'2'}"));
    for (int attempt = 3; attempt <= 10; attempt++) SAYS(json_of(LONG_ERROR, attempt));
    for (int i = 0; i < 10; i++) {
        DO("queue.claim", "{'queue':'d'}");
        SAYS(json_of(LONG_ERROR, 10));
        DO("queue.release", "{'queue':'d','id':'2','token':%llu}", N(world->index));
    }
    DO("queue.purge", "{'queue':'d'}");
    assert_int_equal(rows_count(world->rows, key_of(KEY_TASK_ERROR)), 0);
}

static void a_short_error_follows_a_long_one(void **state)
{
    struct coord_world *world = *state;
    DO("queue.put", "{" Q ",'backoff':0}");
    enqueue_alike(world, 1, "'key':'k'");
    fail_with(world, 1);
    DO("queue.enqueue", "{" Q ",'key':'k','duplicate':'replace','payload':2}");
    DO("queue.fail", "{" Q ",'id':'1','token':%llu,'error':'short'}", N(claim(world)));
    claim(world);
    SAYS(json_of("'error':'short'"));
    coord_world_ask(world, "queue.get_task", json_of("{" Q ",'id':'1'}"));
    SAYS(json_of(LONG_ERROR, 1));
}

static void an_upgrade_does_not_make_existing_queues_keep_more(void **state)
{
    struct coord_world *world = *state;
    level_begin(world->rows, 6);
    enqueue_alike(world, 1, "");
    level_begin(world->rows, 7);
    enqueue_alike(world, 1, "");
    DO("queue.enqueue", "{'queue':'new'}");
    assert_int_equal(queue_of(world, "q").config.retain_max, 10000);
    assert_int_equal(queue_of(world, "new").config.retain_max, 200000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        COORD_TEST(the_history_and_the_dead_letter_keep_whole_errors),
        COORD_TEST(a_short_error_follows_a_long_one),
        COORD_TEST(an_upgrade_does_not_make_existing_queues_keep_more),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
