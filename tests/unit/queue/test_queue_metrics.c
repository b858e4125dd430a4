// links: api lib support
/* Figures of single queues, from the events of entries and from the rows. */
#include "coord/primitive/queue/queue.h"
#include "tests/unit/api/figures_test.h"

enum { SHOWN = 100 };

static void tasks_by_state(void **state)
{
    (void)state;
    act("queue.enqueue", "{\"queue\":\"mail\"}");
    act("queue.enqueue", "{\"queue\":\"mail\"}");
    act("queue.enqueue", "{\"queue\":\"mail\",\"delay\":\"1h\"}");
    act("queue.claim", "{\"queue\":\"mail\",\"worker\":\"w\"}");
    look(0);
    assert_true(shows("coordd_queue_tasks{queue=\"mail\",state=\"ready\"} 1"));
    assert_true(shows("coordd_queue_tasks{queue=\"mail\",state=\"claimed\"} 1"));
    assert_true(shows("coordd_queue_tasks{queue=\"mail\",state=\"scheduled\"} 1"));
    assert_true(shows("coordd_queue_tasks{queue=\"mail\",state=\"done\"} 0"));
    assert_true(shows("coordd_queue_events_total{queue=\"mail\",event=\"enqueued\"} 3"));
    assert_true(shows("coordd_queue_events_total{queue=\"mail\",event=\"claimed\"} 1"));
    assert_true(shows("coordd_queue_paused{queue=\"mail\"} 0"));
    assert_true(shows("coordd_queue_claims_waiting{queue=\"mail\"} 0"));
    act("queue.pause", "{\"queue\":\"mail\"}");
    look(1000);
    assert_true(shows("coordd_queue_paused{queue=\"mail\"} 1"));
}

static void the_oldest_ready_task_grows_older(void **state)
{
    (void)state;
    act("queue.enqueue", "{\"queue\":\"mail\"}");
    world->time_ms += 2000;
    act("queue.enqueue", "{\"queue\":\"mail\",\"priority\":0}");
    look(0);
    world->time_ms += 500;
    assert_true(shows("coordd_queue_oldest_ready_seconds{queue=\"mail\"} 2.500"));
    act("queue.claim", "{\"queue\":\"mail\",\"worker\":\"w\",\"max\":2}");
    look(1000);
    assert_true(shows("coordd_queue_oldest_ready_seconds{queue=\"mail\"} 0.000"));
}

static void waits_and_runs(void **state)
{
    (void)state;
    act("queue.enqueue", "{\"queue\":\"a/tasks/b\\\"\"}");
    world->time_ms += 50;
    act("queue.claim", "{\"queue\":\"a/tasks/b\\\"\",\"worker\":\"w\"}");
    char body[200];
    snprintf(body, sizeof body, "{\"queue\":\"a/tasks/b\\\"\",\"id\":\"1\",\"token\":%llu}",
             (unsigned long long)world->index);
    world->time_ms += 20000;
    act("queue.complete", body);
    assert_true(shows("coordd_queue_wait_seconds_bucket{queue=\"a/tasks/b\\\"\",le=\"0.01\"} 0"));
    assert_true(shows("coordd_queue_wait_seconds_bucket{queue=\"a/tasks/b\\\"\",le=\"0.1\"} 1"));
    assert_true(shows("coordd_queue_wait_seconds_bucket{queue=\"a/tasks/b\\\"\",le=\"+Inf\"} 1"));
    assert_true(shows("coordd_queue_wait_seconds_sum{queue=\"a/tasks/b\\\"\"} 0.050"));
    assert_true(shows("coordd_queue_run_seconds_bucket{queue=\"a/tasks/b\\\"\",le=\"10\"} 0"));
    assert_true(shows("coordd_queue_run_seconds_bucket{queue=\"a/tasks/b\\\"\",le=\"60\"} 1"));
    assert_true(shows("coordd_queue_run_seconds_sum{queue=\"a/tasks/b\\\"\"} 20.000"));
    assert_true(shows("coordd_queue_run_seconds_count{queue=\"a/tasks/b\\\"\"} 1"));
    assert_true(shows("coordd_queue_attempts_total{queue=\"a/tasks/b\\\"\",outcome=\"done\"} 1"));
    assert_int_equal(lines_of("coordd_queue_tasks{"), 0); /* not looked at yet */
}

static void a_look_is_taken_once_a_second(void **state)
{
    (void)state;
    act("queue.enqueue", "{\"queue\":\"mail\"}");
    look(5000);
    act("queue.enqueue", "{\"queue\":\"mail\"}");
    look(5999);
    assert_true(shows("coordd_queue_tasks{queue=\"mail\",state=\"ready\"} 1"));
    look(6000);
    assert_true(shows("coordd_queue_tasks{queue=\"mail\",state=\"ready\"} 2"));
}

static void queues_at_rest_are_known_from_the_rows(void **state)
{
    (void)state;
    act("queue.enqueue", "{\"queue\":\"mail\"}");
    figures_free(figures);
    figures = figures_new();
    assert_int_equal(lines_of("coordd_queue_"), 0);
    look(0);
    assert_true(shows("coordd_queue_tasks{queue=\"mail\",state=\"ready\"} 1"));
    assert_true(shows("coordd_queue_wait_seconds_count{queue=\"mail\"} 0"));
}

static void a_queue_that_is_gone_is_not_shown(void **state)
{
    (void)state;
    act("queue.put", "{\"queue\":\"mail\"}");
    look(0);
    assert_int_equal(lines_of("coordd_queue_tasks{queue=\"mail\""), TASK_STATES);
    act("queue.delete", "{\"queue\":\"mail\"}");
    look(1000);
    assert_int_equal(lines_of("coordd_queue_tasks{queue=\"mail\""), 0);
}

static void only_the_busiest_are_shown(void **state)
{
    char body[64];
    (void)state;
    for (size_t i = 0; i < SHOWN + 20; i++) {
        snprintf(body, sizeof body, "{\"queue\":\"q%03zu\"}", i);
        act("queue.enqueue", body);
        if (i >= 20) act("queue.enqueue", body);
    }
    look(0);
    assert_int_equal(lines_of("coordd_queue_paused{"), SHOWN);
    assert_int_equal(lines_of("coordd_queue_paused{queue=\"q019\""), 0);
    assert_int_equal(lines_of("coordd_queue_paused{queue=\"q020\""), 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(tasks_by_state),
        TEST(the_oldest_ready_task_grows_older),
        TEST(waits_and_runs),
        TEST(a_look_is_taken_once_a_second),
        TEST(queues_at_rest_are_known_from_the_rows),
        TEST(a_queue_that_is_gone_is_not_shown),
        TEST(only_the_busiest_are_shown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
