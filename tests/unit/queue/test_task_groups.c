// links: api lib support
/* The indexes of task groups and keys: the upgrade, filters against a scan, large groups, and quotas. */
#include "coord/primitive/queue/rows/task_lookup.h"
#include "tests/support/small_slices.h"
#include "tests/unit/queue/queue_world.h"

#include <stdlib.h>

#define ASK(name, ...) coord_world_ask(world, name, json_of(__VA_ARGS__))
#define TEST(name) cmocka_unit_test_setup_teardown(name, queue_world_begin, end)
#define N(number) ((unsigned long long)(number))

enum { IDS_MAX = 200, TEXT_SIZE = 200 };

static int end(void **state)
{
    thresholds = thresholds_released();
    return queue_world_end(state);
}

static uint64_t random_state;

static uint64_t draw(uint64_t bound)
{
    random_state = random_state * 6364136223846793005u + 1442695040888963407u;
    return (random_state >> 33) % bound;
}

/* Sets `next` to the argument that continues the last response. Returns false after the last page. */
static bool continues(const struct coord_world *world, char next[TEXT_SIZE])
{
    const char *at = strstr((const char *)world->answer.data, "\"cursor\":\"");
    if (at) snprintf(next, TEXT_SIZE, ",%.*s", (int)strcspn(at, ","), at);
    if (at) next[strcspn(next, "}")] = 0;
    return at;
}

static void cancel_group(struct coord_world *world, const char *group)
{
    char next[TEXT_SIZE] = "";
    do
        assert_int_equal(DO("queue.cancel_many", "{'queue':'q','group':'%s','grace':0%s}", group, next),
                         OUTCOME_OK);
    while (continues(world, next));
}

/* --- filters --- */

struct filter {
    const char *group, *key;
    uint64_t state, after_ms, before_ms;
    bool newest;
};

static bool matches(const struct filter *filter, const struct task *task)
{
    return task->state && slice_is(task->queue, "q") &&
           (!filter->group || slice_is(task->group, filter->group)) &&
           (!filter->key || slice_is(task->key, filter->key)) &&
           (!filter->state || task->state == filter->state) && task->enqueued_ms >= filter->after_ms &&
           (!filter->before_ms || task->enqueued_ms < filter->before_ms);
}

static void add_arguments(const struct filter *filter, struct buffer *json)
{
    if (filter->group) buffer_printf(json, ",'group':'%s'", filter->group);
    if (filter->key) buffer_printf(json, ",'key':'%s'", filter->key);
    if (filter->state) buffer_printf(json, ",'state':'%s'", task_state_choices[filter->state - 1]);
    if (filter->after_ms) buffer_printf(json, ",'enqueued_after':%llu", N(filter->after_ms));
    if (filter->before_ms) buffer_printf(json, ",'enqueued_before':%llu", N(filter->before_ms));
    if (filter->newest) buffer_printf(json, ",'order':'newest'");
    buffer_add_byte(json, 0);
}

/* The indexing may advance between two pages. */
static void check_list(struct coord_world *world, const struct filter *filter)
{
    struct buffer json = {0};
    char next[TEXT_SIZE] = "";
    unsigned listed[IDS_MAX] = {0};
    uint64_t order = UINT64_MAX;
    add_arguments(filter, &json);
    for (bool more = true; more;) {
        assert_int_equal(
            ASK("queue.list_tasks", "{'queue':'q','limit':2%s%s}", (const char *)json.data, next),
            OUTCOME_OK);
        for (const char *at = (const char *)world->answer.data; (at = strstr(at, "{\"id\":\"")); at++) {
            uint64_t id = strtoull(at + strlen("{\"id\":\""), NULL, 10);
            listed[id]++;
            assert_true(!filter->newest || task_of(world, id).order <= order);
            order = task_of(world, id).order;
        }
        more = continues(world, next);
        if (more && lookup_pending(world->rows).last && draw(20) == 0) DO("pulse", "{}");
    }
    for (uint64_t id = 1; id < IDS_MAX; id++) {
        struct task task = task_of(world, id);
        if (listed[id] != matches(filter, &task))
            fail_msg("task %llu is listed %u times for %s", N(id), listed[id], (const char *)json.data);
    }
    buffer_free(&json);
}

static void check_some_list(struct coord_world *world)
{
    static const uint64_t states[] = {
        0, 0, 0, TASK_READY, TASK_CLAIMED, TASK_DONE, TASK_DEAD, TASK_CANCELLED};
    struct filter filter = {0};
    if (draw(2)) filter.group = draw(2) ? "a" : "ab";
    if (draw(3) == 0) filter.key = "k1";
    filter.state = states[draw(sizeof states / sizeof *states)];
    if (draw(3) == 0) filter.after_ms = world->time_ms - 30 - draw(40);
    if (draw(3) == 0) filter.before_ms = world->time_ms - draw(30);
    filter.newest = draw(3) == 0;
    check_list(world, &filter);
}

static void change_something(struct coord_world *world)
{
    static const char *const groups[] = {"", ",'group':'a'", ",'group':'ab'"};
    static const char *const keys[] = {"", ",'key':'k1','dedup':'off'", ",'key':'k12','duplicate':'replace'"};
    uint64_t id = 1 + draw(30), dice = draw(12);
    struct task task = task_of(world, id);
    const char *group = groups[draw(3)];
    world->time_ms += draw(3);
    if (task.state == TASK_CLAIMED && dice < 6)
        DO("queue.complete", "{'queue':'q','id':'%llu','token':%llu}", N(id), N(task.token));
    else if (task.state == TASK_CLAIMED)
        DO("queue.fail", "{'queue':'q','id':'%llu','token':%llu,'permanent':true}", N(id), N(task.token));
    else if (dice < 6)
        DO("queue.enqueue", "{'queue':'%s','payload':1%s%s}", dice ? "q" : "qq", group, keys[draw(3)]);
    else if (dice < 9)
        claim(world);
    else if (dice == 9)
        DO("queue.cancel", "{'queue':'q','id':'%llu'}", N(id));
    else if (dice == 10)
        DO("queue.redrive", "{'queue':'q'%s}", group);
    else
        DO("queue.purge", "{'queue':'q','limit':1%s}", group);
}

/* The world verifies the indexes and the counts after each command. */
static void lists_are_complete_during_and_after_the_indexing(void **state)
{
    for (uint64_t seed = 1; seed <= 40; seed++) {
        coord_world_free(*state);
        struct coord_world *world = *state = coord_world_new();
        random_state = seed;
        thresholds = seed % 2 ? thresholds_drawn(seed) : thresholds_released();
        thresholds.measured_tasks = 2;
        level_begin(world->rows, QUEUE_GROUPS_LEVEL - 1);
        DO("queue.put", "{'queue':'q','group_concurrency':0}");
        for (int i = 0; i < 50; i++) change_something(world);
        assert_int_equal(DO("cluster.raise", "{'level':%d}", QUEUE_GROUPS_LEVEL), OUTCOME_OK);
        for (int i = 0; i < 60; i++) {
            change_something(world);
            if (i > 20 && coord_has_deferred(world->rows)) DO("pulse", "{}");
            if (draw(2)) check_some_list(world);
        }
        settle(world);
        assert_int_equal(lookup_pending(world->rows).last, 0);
    }
}

/* --- during the upgrade --- */

/* Tasks 1 to 6 are of group a, 7 is of b, and only the first two are indexed. */
static void begin_indexing(struct coord_world *world)
{
    thresholds.measured_tasks = 2;
    level_begin(world->rows, QUEUE_GROUPS_LEVEL - 1);
    DO("queue.put", "{'queue':'q','group_concurrency':0,'group_order':'oldest'}");
    enqueue_alike(world, 6, "'group':'a'");
    enqueue_alike(world, 1, "'group':'b'");
    assert_int_equal(DO("cluster.raise", "{'level':%d}", QUEUE_GROUPS_LEVEL), OUTCOME_OK);
    while (lookup_pending(world->rows).first == 1) DO("pulse", "{}");
    ASK("queue.get_group", "{'queue':'q','group':'a'}");
    SAYS("\"ready\":2");
    SAYS("\"incomplete\":true");
}

static void a_pause_covers_tasks_that_are_not_indexed(void **state)
{
    struct coord_world *world = *state;
    begin_indexing(world);
    thresholds.task_step = 1;
    DO("queue.patch_group", "{'queue':'q','group':'a','paused':true}");
    assert_true(claim(world));
    assert_state(world, 7, TASK_CLAIMED);
    assert_false(claim(world));
    settle(world);
    assert_false(claim(world));
    ASK("queue.list_groups", "{'queue':'q','only_paused':true}");
    SAYS("\"ready\":6");
    assert_false(coord_world_says(world, "\"incomplete\":true"));
    DO("queue.patch_group", "{'queue':'q','group':'a','paused':false}");
    assert_true(claim(world));
    assert_state(world, 1, TASK_CLAIMED);
}

static void a_limit_counts_claims_that_are_not_indexed(void **state)
{
    struct coord_world *world = *state;
    begin_indexing(world);
    DO("queue.claim", "{'queue':'q','max':4}");
    thresholds.task_step = 1;
    DO("queue.patch_group", "{'queue':'q','group':'a','concurrency':5}");
    DO("queue.claim", "{'queue':'q','max':9}");
    settle(world);
    DO("queue.claim", "{'queue':'q','max':9}");
    ASK("queue.get_group", "{'queue':'q','group':'a'}");
    SAYS("\"ready\":1,\"claimed\":5");
}

static void a_cancellation_covers_tasks_that_are_not_indexed(void **state)
{
    struct coord_world *world = *state;
    begin_indexing(world);
    DO("queue.enqueue", "{'queue':'other','payload':1,'group':'a'}");
    thresholds.bulk_tasks = 3;
    cancel_group(world, "a");
    assert_true(lookup_pending(world->rows).last);
    for (uint64_t id = 1; id <= 8; id++) assert_state(world, id, id <= 6 ? TASK_CANCELLED : TASK_READY);
}

/* --- settings --- */

static void a_quota_limits_settings_but_not_the_pause_of_a_busy_group(void **state)
{
    struct coord_world *world = *state;
    enqueue_alike(world, 1, "'group':'busy'");
    assert_int_equal(DO("quota.put", "{'name':'n','paths':['/queues/q'],'max_bytes':1024}"), OUTCOME_CREATED);
    settle(world);
    for (int i = 0; i < 4; i++)
        assert_int_equal(DO("queue.patch_group", "{'queue':'q','group':'g%d','paused':true}", i),
                         i < 3 ? OUTCOME_OK : OUTCOME_STORAGE_QUOTA);
    assert_int_equal(DO("queue.patch_group", "{'queue':'q','group':'busy','paused':true}"), OUTCOME_OK);
    for (int i = 0; i < 2; i++) DO("queue.patch_group", "{'queue':'q','group':'g%d','paused':false}", i);
    assert_int_equal(DO("queue.patch_group", "{'queue':'q','group':'g3','paused':true}"), OUTCOME_OK);
}

static void many_settings_are_deleted_in_steps(void **state)
{
    struct coord_world *world = *state;
    world->is_large = true;
    DO("queue.put", "{'queue':'q'}");
    for (int i = 0; i <= QUEUE_MANY_MAX; i++)
        DO("queue.patch_group", "{'queue':'q','group':'g%d','paused':true}", i);
    world->is_large = false;
    assert_int_equal(DO("queue.delete", "{'queue':'q'}"), 0);
    assert_int_equal(DO("queue.patch_group", "{'queue':'q','group':'g','rate':1}"), OUTCOME_QUEUE_NOT_EMPTY);
    settle(world);
    assert_int_equal(ASK("queue.list_groups", "{'queue':'q'}"), OUTCOME_QUEUE_NOT_FOUND);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(lists_are_complete_during_and_after_the_indexing),
        TEST(a_pause_covers_tasks_that_are_not_indexed),
        TEST(a_limit_counts_claims_that_are_not_indexed),
        TEST(a_cancellation_covers_tasks_that_are_not_indexed),
        TEST(a_quota_limits_settings_but_not_the_pause_of_a_busy_group),
        TEST(many_settings_are_deleted_in_steps),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
