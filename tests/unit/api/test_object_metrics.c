// links: api lib support
/* Which objects the metrics and the summary show when there are too many. */
#include "coord/thresholds.h"
#include "tests/unit/api/figures_test.h"

#define ACT(name, ...) act(name, group_world_json(world, __VA_ARGS__))

static void refresh(int times)
{
    static uint64_t now_ms;
    for (int i = 0; i < times; i++) look(now_ms += 1000);
}

static void restart(void)
{
    figures_free(figures);
    figures = figures_new();
}

static void use_queues(int count, bool deleted)
{
    for (int i = 0; i < count; i++) {
        ACT("queue.enqueue_many", "{'queue':'job-%d','tasks':[{},{},{},{}]}", i);
        if (deleted) ACT("queue.delete", "{'queue':'job-%d','force':true}", i);
    }
}

/* It must be the first task. */
static void make_dead_letter(void)
{
    act("queue.put", "{'queue':'mail','max_attempts':1,'dead_letter':'mail-dead'}");
    act("queue.enqueue", "{'queue':'mail'}");
    act("queue.claim", "{'queue':'mail'}");
    ACT("queue.fail", "{'queue':'mail','id':'1','token':%d}", (int)world->index);
}

static void assert_dead_letter_shown(void)
{
    assert_true(shows("coordd_queue_tasks{queue=\"mail-dead\",state=\"ready\"} 1"));
    assert_true(shows("coordd_queue_tasks{queue=\"mail\",state=\"dead\"} 1"));
}

static void deleted_queues_take_no_place(void **state)
{
    (void)state;
    make_dead_letter();
    act("queue.put", "{'queue':'quiet'}");
    use_queues(FIGURES_KNOWN_MAX + 10, true);
    for (int i = 0; i < 2; i++, restart()) {
        refresh(3);
        assert_dead_letter_shown();
        assert_int_equal(lines_of("coordd_queue_wait_seconds_count{"), 3);
        assert_true(shows("coordd_metrics_omitted_objects{kind=\"queue\"} 0"));
    }
}

static void troubled_queues_outrank_busy_ones(void **state)
{
    (void)state;
    make_dead_letter();
    act("queue.enqueue", "{'queue':'stalled'}");
    world->time_ms += 30000;
    refresh(1);
    use_queues(1100, false);
    assert_dead_letter_shown();
    for (int i = 0; i < 2; i++, restart()) {
        refresh(3);
        assert_dead_letter_shown();
        assert_true(shows("coordd_queue_oldest_ready_seconds{queue=\"stalled\"} 30.000"));
        assert_true(shows("coordd_metrics_omitted_objects{kind=\"queue\"} 1003"));
    }
}

static void groups_are_filtered_before_they_are_limited(void **state)
{
    (void)state;
    for (int i = 0; i < 3 * 60; i++) ACT("group.join", "{'group':'g%d','id':'m%d'}", i / 3, i);
    act("group.join", "{'group':'quiet','id':'m'}");
    act("group.join", "{'group':'unhealthy','id':'m','initial_health':'fail'}");
    refresh(1);
    assert_true(shows("coordd_group_members_eligible{group=\"unhealthy\"} 0"));
    assert_true(shows("coordd_metrics_omitted_objects{kind=\"group\"} 12"));
    for (int i = 0; i < 60; i++) ACT("group.delete", "{'group':'g%d','force':true}", i);
    refresh(1);
    assert_true(shows("coordd_group_members_eligible{group=\"quiet\"} 1"));
    assert_true(shows("coordd_metrics_omitted_objects{kind=\"group\"} 0"));
}

static void locks_rank_by_waiters_and_recent_use(void **state)
{
    (void)state;
    for (int i = 0; i < 3 * 20; i++) ACT("lock.acquire", "{'name':'l%d','mode':'shared'}", i / 3);
    act("lock.acquire", "{'name':'wanted'}");
    coord_world_do(world, "lock.acquire", "{\"name\":\"wanted\",\"wait\":\"1m\"}");
    refresh(1);
    assert_true(shows("coordd_lock_acquired_total{lock=\"wanted\"} 1"));
    assert_true(shows("coordd_metrics_omitted_objects{kind=\"lock\"} 1"));
    refresh(1200);
    act("lock.acquire", "{'name':'new'}");
    refresh(1);
    assert_true(shows("coordd_lock_acquired_total{lock=\"new\"} 1"));
}

static void omitted_breakers_are_counted(void **state)
{
    (void)state;
    for (int i = 0; i < 53; i++) ACT("breaker.report", "{'name':'b%d','ok':1}", i);
    refresh(1);
    assert_true(shows("coordd_metrics_omitted_objects{kind=\"breaker\"} 3"));
}

static bool summary_has(const char *part)
{
    coord_world_ask(world, "summary.get", "{}");
    return coord_world_says(world, part);
}

static void the_summary_looks_past_deleted_and_healthy_queues(void **state)
{
    const struct thresholds defaults = thresholds;
    (void)state;
    thresholds.summary_objects = 10;
    thresholds.page_names = 100;
    make_dead_letter();
    use_queues(110, true);
    use_queues(20, false);
    assert_true(summary_has("\"queues\":22,") && summary_has("\"at_least\":[]"));
    assert_true(summary_has("\"queue\":\"mail\"") && summary_has("\"queues_omitted\":15"));
    use_queues(110, false);
    assert_true(summary_has("\"at_least\":[\"queues\"]"));
    thresholds = defaults;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(deleted_queues_take_no_place),
        TEST(troubled_queues_outrank_busy_ones),
        TEST(groups_are_filtered_before_they_are_limited),
        TEST(locks_rank_by_waiters_and_recent_use),
        TEST(omitted_breakers_are_counted),
        TEST(the_summary_looks_past_deleted_and_healthy_queues),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
