// links: api lib support
/* Schedules and what else is in their queue: tasks that clients made, tasks under a key, workers that do not
 * stop. */
#include "coord/level.h"
#include "tests/unit/schedule/schedule_test.h"

static void enqueue(struct coord_world *world, const char *json, enum outcome outcome)
{
    assert_int_equal(coord_world_do(world, "queue.enqueue", json), outcome);
}

static const char *const clients = "{\"queue\":\"q\",\"key\":\"k\",\"payload\":\"order\"}";

static void claim(struct coord_world *world, unsigned id)
{
    assert_int_equal(
        coord_world_do(world, "queue.claim", "{\"queue\":\"q\",\"worker\":\"w\",\"ttl\":\"1h\"}"),
        OUTCOME_OK);
    assert_true(has_task(world, id, "claimed"));
}

static void finish(struct coord_world *world, const char *how, unsigned id, uint64_t token)
{
    char json[80];
    snprintf(json, sizeof json, "{\"queue\":\"q\",\"id\":\"%u\",\"token\":%llu}", id,
             (unsigned long long)token);
    assert_int_equal(coord_world_do(world, how, json), OUTCOME_OK);
    settle(world);
}

/* --- tasks of clients --- */

static const char *const jealous =
    "{\"schedule\":\"s\",\"queue\":\"q\",\"every\":\"1m\",\"key\":\"k\",\"overlap\":"
    "\"cancel_running\"}";

static void a_client_s_task_with_its_key_is_not_its_own(void **state)
{
    struct coord_world *world = begin(state);
    enqueue(world, clients, OUTCOME_CREATED);
    put(world, jealous);
    pass(world, 5 * MINUTE);
    assert_true(has_task(world, 1, "ready"));
    shows(world, "\"deduplicated\":5");
    claim(world, 1);
    pass(world, 5 * MINUTE);
    assert_true(has_task(world, 1, "claimed") && coord_world_says(world, "\"cancel_requested\":false"));
}

/* Its row has the id of the client's task, from when that counted as its own. */
static void not_from_when_the_level_rises(void **state)
{
    struct coord_world *world = begin(state);
    level_begin(world->rows, 1);
    enqueue(world, clients, OUTCOME_CREATED);
    put(world, jealous);
    pass(world, MINUTE);
    level_begin(world->rows, 2);
    pass(world, 5 * MINUTE);
    assert_true(has_task(world, 1, "ready"));
}

static void at_level_1_it_is(void **state)
{
    struct coord_world *world = begin(state);
    level_begin(world->rows, 1);
    enqueue(world, clients, OUTCOME_CREATED);
    put(world, jealous);
    pass(world, 2 * MINUTE);
    assert_true(has_task(world, 1, "cancelled") && has_task(world, 2, "ready"));
}

static void a_task_that_a_client_replaced_is_not_cancelled(void **state)
{
    struct coord_world *world = begin(state);
    put(world, jealous);
    pass(world, MINUTE);
    enqueue(world, "{\"queue\":\"q\",\"key\":\"k\",\"payload\":1,\"duplicate\":\"replace\"}", OUTCOME_OK);
    claim(world, 1);
    pass(world, MINUTE);
    assert_true(has_task(world, 1, "claimed") && coord_world_says(world, "\"cancel_requested\":false"));
}

/* --- under a key --- */

static void cancel_running_begins_anew_under_its_key(void **state)
{
    struct coord_world *world = begin(state);
    put(world, jealous);
    pass(world, MINUTE);
    claim(world, 1);
    uint64_t token = world->index;
    pass(world, MINUTE);
    assert_true(has_task(world, 1, "claimed") && coord_world_says(world, "\"cancel_requested\":true"));
    assert_true(has_task(world, 2, "cancelled") || has_task(world, 2, "blocked"));
    finish(world, "queue.release", 1, token);
    assert_true(has_task(world, 1, "cancelled") && has_task(world, 2, "ready"));
    enqueue(world, clients, OUTCOME_OK);
    assert_true(coord_world_says(world, "\"id\":\"2\""));
}

static void queue_one_makes_one_more_under_its_key(void **state)
{
    struct coord_world *world = begin(state);
    put(world,
        "{\"schedule\":\"s\",\"queue\":\"q\",\"every\":\"1m\",\"key\":\"k\",\"overlap\":\"queue_one\"}");
    pass(world, MINUTE);
    claim(world, 1);
    uint64_t token = world->index;
    pass(world, 3 * MINUTE);
    counts(world, 2, 2, 0);
    assert_true(has_task(world, 2, "blocked"));
    enqueue(world, clients, OUTCOME_OK); /* what is asked for now is done by the one that begins later */
    assert_true(coord_world_says(world, "\"id\":\"2\""));
    finish(world, "queue.complete", 1, token);
    assert_true(has_task(world, 2, "ready"));
}

/* --- cancel_running --- */

/* However often it fires, and however long it takes until somebody has time for it. */
static void cancel_running_leaves_what_nobody_has_begun(void **state)
{
    struct coord_world *world = begin(state);
    put(world, "{\"schedule\":\"s\",\"queue\":\"q\",\"every\":\"5s\",\"overlap\":\"cancel_running\"}");
    pass(world, 5 * MINUTE);
    assert_true(has_task(world, 1, "ready"));
    counts(world, 1, 59, 0);
}

/* It fires more often than the worker is given to stop. */
static void cancel_running_comes_to_its_end(void **state)
{
    struct coord_world *world = begin(state);
    put(world, "{\"schedule\":\"s\",\"queue\":\"q\",\"every\":\"5s\",\"overlap\":\"cancel_running\"}");
    pass(world, 5 * SECOND);
    claim(world, 1);
    pass(world, 34 * SECOND);
    assert_true(has_task(world, 1, "claimed"));
    pass(world, SECOND);
    assert_true(has_task(world, 1, "cancelled") && has_task(world, 2, "blocked"));
    coord_world_do(world, "queue.cancel", "{\"queue\":\"q\",\"id\":\"1\",\"assume_dead\":true}");
    pass(world, SECOND);
    assert_true(has_task(world, 2, "ready"));
}

static void at_level_1_it_does_not(void **state)
{
    struct coord_world *world = begin(state);
    level_begin(world->rows, 1);
    put(world, "{\"schedule\":\"s\",\"queue\":\"q\",\"every\":\"5s\",\"overlap\":\"cancel_running\"}");
    pass(world, 5 * SECOND);
    claim(world, 1);
    pass(world, 5 * MINUTE);
    assert_true(has_task(world, 1, "claimed") && has_task(world, 60, "cancelled"));
}

/* --- jitter --- */

static void less_jitter_makes_nothing_late(void **state)
{
    struct coord_world *world = begin(state);
    put(world,
        "{\"schedule\":\"s\",\"queue\":\"q\",\"cron\":\"@hourly\",\"jitter\":\"59m\",\"misfire\":\"skip\"}");
    assert_true(next_timer(world) > noon + HOUR + 10 * MINUTE);
    at(world, noon + HOUR + 10 * MINUTE);
    put(world, "{\"schedule\":\"s\",\"queue\":\"q\",\"cron\":\"@hourly\",\"misfire\":\"skip\"}");
    settle(world);
    counts(world, 1, 0, 0);
}

static void what_is_put_off_comes_as_long_as_it_is_a_time(void **state)
{
    struct coord_world *world = begin(state);
    static const char *const kept[] = {"{\"schedule\":\"s\",\"end\":\"2031-01-01T00:00:00Z\"}",
                                       "{\"schedule\":\"s\",\"start\":\"2021-01-01T00:00:00Z\"}",
                                       "{\"schedule\":\"s\",\"cron\":\"0,30 * * * *\"}"};
    put(world, "{\"schedule\":\"s\",\"queue\":\"q\",\"cron\":\"@hourly\",\"jitter\":\"59m\"}");
    uint64_t due_ms = next_timer(world);
    assert_true(due_ms > noon + HOUR + MINUTE);
    at(world, noon + HOUR + MINUTE);
    for (size_t i = 0; i < sizeof kept / sizeof *kept; i++) {
        assert_int_equal(coord_world_do(world, "schedule.patch", kept[i]), OUTCOME_OK);
        shows(world, "\"next\":\"2023-11-15T13:00:00.000Z\"");
    }
    pass(world, HOUR / 2);
    counts(world, 1, 0, 0);
    at(world, noon + 2 * HOUR);
    coord_world_do(world, "schedule.patch", "{\"schedule\":\"s\",\"cron\":\"15 * * * *\"}");
    shows(world, "\"next\":\"2023-11-15T14:15:00.000Z\"");
}

static void what_is_put_off_ends_with_the_schedule(void **state)
{
    struct coord_world *world = begin(state);
    put(world, "{\"schedule\":\"s\",\"queue\":\"q\",\"cron\":\"@hourly\",\"jitter\":\"59m\"}");
    at(world, noon + HOUR + MINUTE);
    assert_int_equal(
        coord_world_do(world, "schedule.patch", "{\"schedule\":\"s\",\"end\":\"2023-11-15T13:00:30Z\"}"),
        OUTCOME_OK);
    shows(world, "\"next\":null");
    pass(world, HOUR);
    counts(world, 0, 0, 0);
}

/* Nobody had asked for them then. */
static void a_new_pattern_has_missed_nothing(void **state)
{
    struct coord_world *world = begin(state);
    put(world,
        "{\"schedule\":\"s\",\"queue\":\"q\",\"cron\":\"@hourly\",\"jitter\":\"59m\",\"misfire\":\"all\","
        "\"overlap\":\"allow\"}");
    uint64_t due_ms = next_timer(world);
    assert_true(due_ms > noon + HOUR + 5 * MINUTE);
    at(world, due_ms - 1);
    assert_int_equal(coord_world_do(world, "schedule.patch", "{\"schedule\":\"s\",\"cron\":\"* * * * *\"}"),
                     OUTCOME_OK);
    settle(world);
    counts(world, 0, 0, 0);
}

/* Nobody was there to fire it: that does not change by an edit. */
static void what_was_late_stays_late(void **state)
{
    struct coord_world *world = begin(state);
    put(world, "{\"schedule\":\"s\",\"queue\":\"q\",\"cron\":\"@hourly\",\"misfire\":\"skip\"}");
    world->time_ms = noon + HOUR + 10 * MINUTE;
    put(world,
        "{\"schedule\":\"s\",\"queue\":\"q\",\"cron\":\"@hourly\",\"misfire\":\"skip\",\"payload\":1}");
    settle(world);
    counts(world, 0, 0, 1);
}

static void jitter_ends_with_the_schedule(void **state)
{
    struct coord_world *world = begin(state);
    char json[160];
    for (uint64_t end_ms = noon + HOUR; end_ms <= noon + HOUR + 5 * MINUTE; end_ms += MINUTE) {
        snprintf(json, sizeof json,
                 "{\"schedule\":\"s\",\"queue\":\"q\",\"cron\":\"@hourly\",\"jitter\":\"59m\",\"end\":%llu}",
                 (unsigned long long)end_ms);
        put(world, json);
        assert_in_range(next_timer(world), noon + HOUR, end_ms);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        COORD_TEST(a_client_s_task_with_its_key_is_not_its_own),
        COORD_TEST(not_from_when_the_level_rises),
        COORD_TEST(at_level_1_it_is),
        COORD_TEST(a_task_that_a_client_replaced_is_not_cancelled),
        COORD_TEST(cancel_running_begins_anew_under_its_key),
        COORD_TEST(queue_one_makes_one_more_under_its_key),
        COORD_TEST(cancel_running_leaves_what_nobody_has_begun),
        COORD_TEST(cancel_running_comes_to_its_end),
        COORD_TEST(at_level_1_it_does_not),
        COORD_TEST(less_jitter_makes_nothing_late),
        COORD_TEST(what_is_put_off_comes_as_long_as_it_is_a_time),
        COORD_TEST(what_is_put_off_ends_with_the_schedule),
        COORD_TEST(a_new_pattern_has_missed_nothing),
        COORD_TEST(what_was_late_stays_late),
        COORD_TEST(jitter_ends_with_the_schedule),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
