// links: api lib support
/* What a queue keeps of finished attempts: long errors, results and dead tasks. */
#include "coord/primitive/queue/transitions/task_retention.h"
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
    DO("queue.fail", "{" Q ",'id':'1','token':%llu,'error':'short'}", N(claim(world)));
    claim(world);
    SAYS(json_of("'error':'short'"));
    coord_world_ask(world, "queue.get_task", json_of("{" Q ",'id':'1'}"));
    SAYS(json_of(LONG_ERROR, 1));
    DO("queue.release", "{" Q ",'id':'1','token':%llu}", N(task_of(world, 1).token));
    DO("queue.enqueue", "{" Q ",'key':'k','duplicate':'replace','payload':2}");
    assert_int_equal(task_of(world, 1).error_bytes, 0);
}

/* Returns how many tasks one completion would delete from a queue with these totals. Real queues of that size
 * would make the test slow. */
static uint64_t surplus(struct coord_world *world, uint64_t done, uint64_t bytes)
{
    struct rows *copy = rows_memory_clone(world->rows);
    struct apply apply;
    struct queue queue;
    apply_begin(&apply, copy, &world->arena, world->index + 1, 1, world->time_ms);
    queue_load(&queue, &apply, SLICE("q"));
    queue.row.counts[TASK_DONE] = done;
    queue.row.bytes += bytes;
    queue_forget_surplus(&queue, TASK_DONE, 1);
    rows_memory_free(copy);
    return done - queue.row.counts[TASK_DONE];
}

static void more_results_are_kept_only_where_that_is_harmless(void **state)
{
    static const struct {
        const char *operation, *settings;
        uint64_t deleted;
    } steps[] = {{"queue.patch", "'rate':9", 0},         {"queue.patch", "'retain_max':10000", 1},
                 {"queue.patch", "'rate':8", 1},         {"queue.patch", "'retain_max':null", 0},
                 {"queue.put", "'retain_max':10000", 1}, {"queue.put", "'rate':9", 0}};
    struct coord_world *world = *state;
    enqueue_alike(world, 30, "");
    for (int id = 1; id <= 30; id++)
        DO("queue.complete", "{" Q ",'id':'%d','token':%llu}", id, N(claim(world)));
    assert_int_equal(surplus(world, 200000, 0), 0);
    assert_int_equal(surplus(world, 200001, 0), 1);
    assert_int_equal(surplus(world, 100000, QUEUE_RESULTS_BYTES), 20);
    assert_int_equal(surplus(world, 10001, QUEUE_RESULTS_BYTES), 1);
    level_begin(world->rows, 6);
    assert_int_equal(surplus(world, 10001, 0), 1);
    level_begin(world->rows, 7);
    for (size_t i = 0; i < sizeof steps / sizeof *steps; i++) {
        DO(steps[i].operation, "{" Q ",%s}", steps[i].settings);
        assert_int_equal(surplus(world, 10001, 0), steps[i].deleted);
    }
    assert_int_equal(DO("quota.put", "{'name':'n','paths':['/queues/q*'],'max_bytes':1000000}"),
                     OUTCOME_CREATED);
    settle(world);
    assert_int_equal(surplus(world, 10001, 0), 0);
}

static void complete_with(struct coord_world *world, int id, const char *result)
{
    assert_int_equal(
        DO("queue.complete", "{" Q ",'id':'%d','token':%llu,'result':%s}", id, N(claim(world)), result),
        OUTCOME_OK);
}

static bool is_kept(struct coord_world *world, int id)
{
    struct key key = key_numbered(KEY_TASK, (uint64_t)id);
    return rows_has(world->rows, key_slice(&key));
}

/* The first results date from level 10, at which a task does not record that it has one. */
static void complete_mixed(struct coord_world *world)
{
    level_begin(world->rows, 10);
    enqueue_alike(world, 30, "");
    for (int id = 1; id <= 30; id++) {
        if (id == 7) level_begin(world->rows, 11);
        complete_with(world, id, id % 3 ? "0" : "null");
    }
}

static void only_retain_max_deletes_a_result_early(void **state)
{
    struct coord_world *world = *state;
    complete_mixed(world);
    assert_int_equal(surplus(world, 200001, 0), 0);
    assert_int_equal(surplus(world, 100000, QUEUE_RESULTS_BYTES), 6); /* Of the 20 that it inspects. */
    assert_int_equal(surplus(world, 10003, QUEUE_RESULTS_BYTES), 1);
    DO("queue.patch", "{" Q ",'retain_done':'1h'}");
    assert_int_equal(surplus(world, 100000, QUEUE_RESULTS_BYTES), 0);
    DO("queue.patch", "{" Q ",'retain_max':10000}");
    assert_int_equal(surplus(world, 10002, 0), 2);
}

static void a_full_quota_deletes_no_result(void **state)
{
    struct coord_world *world = *state;
    complete_mixed(world);
    DO("quota.put", "{'name':'n','paths':['/queues/q*'],'max_bytes':4000}");
    settle(world);
    int added = 0;
    for (; added < 30 && DO("queue.enqueue", "{" Q "}") == OUTCOME_CREATED; added++) settle(world);
    assert_int_equal(added, 11);
    for (int id = 1; id <= 30; id++) assert_int_equal(is_kept(world, id), id % 3 != 0);
    world->time_ms += 3600000;
    settle(world);
    assert_int_equal(queue_of(world, "q").row.counts[TASK_DONE], 0);
}

static void only_retain_dead_deletes_a_dead_task(void **state)
{
    static const struct {
        uint64_t level;
        const char *operation, *settings;
        bool kept;
    } steps[] = {{11, "queue.put", "'max_len':1,'retain_max':1", true},
                 {10, "queue.put", "'retain_dead':'14d'", true},
                 {11, "queue.patch", "'max_len':9", true},
                 {11, "queue.patch", "'retain_dead':'14d'", false},
                 {11, "queue.patch", "'max_len':8", false},
                 {11, "queue.patch", "'retain_dead':null", true},
                 {10, "queue.put", "'retain_dead':'13d'", false}};
    struct coord_world *world = *state;
    for (int i = 0; i < (int)(sizeof steps / sizeof *steps); i++) {
        level_begin(world->rows, steps[i].level);
        DO(steps[i].operation, "{" Q ",%s}", steps[i].settings);
        level_begin(world->rows, 11);
        for (int id = 2 * i + 1; id <= 2 * i + 2; id++) {
            DO("queue.enqueue", "{" Q "}");
            DO("queue.fail", "{" Q ",'id':'%d','token':%llu,'permanent':true}", id, N(claim(world)));
        }
        world->time_ms += 15 * 86400000ull;
        settle(world);
        assert_int_equal(queue_of(world, "q").row.counts[TASK_DEAD], steps[i].kept ? 2 : 0);
        DO("queue.purge", "{" Q "}");
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        COORD_TEST(the_history_and_the_dead_letter_keep_whole_errors),
        COORD_TEST(a_short_error_follows_a_long_one),
        COORD_TEST(more_results_are_kept_only_where_that_is_harmless),
        COORD_TEST(only_retain_max_deletes_a_result_early),
        COORD_TEST(a_full_quota_deletes_no_result),
        COORD_TEST(only_retain_dead_deletes_a_dead_task),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
