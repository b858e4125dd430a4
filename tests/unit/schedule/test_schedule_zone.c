// links: api lib support
/* The rules of time zones change while schedules stand: the leader notices, and each time of the day is met
 * once, whatever the rules are from then on. */
#include "tests/unit/schedule/schedule_test.h"

#include <inttypes.h>

/* The tzdata of the machine, with one zone. */
static const char *known_rule, *known_version;

static enum zone_known find(struct slice name, struct arena *arena, struct slice *stored)
{
    if (!slice_is(name, "Here/Town")) return ZONE_UNKNOWN;
    *stored = arena_printf(arena, "Here/Town %s", known_rule);
    return ZONE_KNOWN;
}

static struct slice version(struct arena *arena)
{
    (void)arena;
    return slice_text(known_version);
}

static const struct zone_source source = {find, version};

static struct coord_world *open_world(void **state)
{
    zone_source = &source;
    known_rule = "<+00>0";
    known_version = "2026a";
    return begin(state);
}

/* What a leader with that tzdata does; false: there is nothing to do. */
static bool update(struct coord_world *world, const char *rule, const char *of)
{
    struct key from = {0};
    struct schedule_zones_args args;
    struct apply apply;
    struct buffer json = {0};
    known_rule = rule;
    known_version = of;
    apply_begin(&apply, world->rows, &world->arena, world->index, 1, world->time_ms);
    bool due = schedule_outdated_zones(&apply, &from, &args);
    record_json(&schedule_zones_record, &args, &(struct json){&json, false});
    buffer_add_byte(&json, 0);
    if (due) assert_int_equal(coord_world_do(world, "schedule.zones", (const char *)json.data), OUTCOME_OK);
    buffer_free(&json);
    arena_reset(&world->arena);
    return due;
}

static const char *const at_three = "{\"schedule\":\"s\",\"queue\":\"q\",\"cron\":\"0 15 * * "
                                    "*\",\"time_zone\":\"Here/Town\",\"overlap\":\"allow\"}";

static void a_newer_rule_moves_the_next_time(void **state)
{
    struct coord_world *world = open_world(state);
    put(world, at_three);
    shows(world, "\"next\":\"2023-11-15T15:00:00.000Z\"");
    assert_true(update(world, "<+00>0", "2026a"));
    assert_false(update(world, "<+00>0", "2026a"));
    assert_true(update(world, "<+02>-2", "2026b"));
    shows(world, "\"time_zone\":\"Here/Town\",\"time_zone_rule\":\"<+02>-2\"");
    shows(world, "\"next\":\"2023-11-15T13:00:00.000Z\"");
    assert_false(update(world, "<+02>-2", "2026b"));
    assert_false(update(world, "ABC-2", "2026b")); /* by another name the same */
    assert_true(update(world, "<+02>-2 7200,1700300000=0,1700950000=7200", "2026b"));
    pass(world, 6 * DAY);
    shows(world, "\"next\":\"2023-11-21T15:00:00.000Z\"");
    counts(world, 6, 0, 0);
}

static void what_is_older_changes_nothing(void **state)
{
    struct coord_world *world = open_world(state);
    put(world, at_three);
    assert_true(update(world, "<+02>-2", "2026b"));
    assert_false(update(world, "<+00>0", "2026a"));
    assert_int_equal(
        coord_world_do(
            world, "schedule.zones",
            "{\"version\":\"2026a\",\"items\":[{\"schedule\":\"s\",\"time_zone\":\"Here/Town\"}]}"),
        OUTCOME_OK);
    shows(world, "\"time_zone_rule\":\"<+02>-2\"");
}

/* By the old rule it was to come, by the new one it has been: it comes now. */
static void a_time_that_is_past_now_comes_at_once(void **state)
{
    struct coord_world *world = open_world(state);
    put(world, at_three);
    pass(world, 2 * HOUR);
    assert_true(update(world, "<+02>-2", "2026b"));
    shows(world, "\"next\":\"2023-11-15T13:00:00.000Z\"");
    settle(world);
    counts(world, 1, 0, 0);
    shows(world, "\"next\":\"2023-11-16T13:00:00.000Z\"");
}

/* The time of entries is two days behind: by that nothing would be late, and all of it be missed. */
static void also_when_the_clock_was_set(void **state)
{
    struct coord_world *world = open_world(state);
    char json[64];
    snprintf(json, sizeof json, "{\"time\":%" PRIu64 "}", noon + 2 * DAY);
    assert_int_equal(coord_world_do(world, "clock.set", json), OUTCOME_OK);
    put(world, "{\"schedule\":\"s\",\"queue\":\"q\",\"cron\":\"0 15 * * *\",\"time_zone\":\"Here/Town\","
               "\"misfire\":\"skip\"}");
    pass(world, 2 * HOUR);
    assert_true(update(world, "<+02>-2", "2026b"));
    settle(world);
    counts(world, 1, 0, 0);
}

/* A clock that was two days ahead has met them. */
static void days_to_come_are_not_left_out(void **state)
{
    struct coord_world *world = open_world(state);
    char json[64];
    put(world, at_three);
    for (int days = 2; days >= 0; days -= 2) {
        snprintf(json, sizeof json, "{\"time\":%" PRIu64 "}", noon + (uint64_t)days * DAY);
        assert_int_equal(coord_world_do(world, "clock.set", json), OUTCOME_OK);
        settle(world);
    }
    counts(world, 1, 0, 1);
    assert_true(update(world, "<+02>-2", "2026b"));
    shows(world, "\"next\":\"2023-11-15T13:00:00.000Z\"");
}

static void a_time_that_was_met_does_not_come_again(void **state)
{
    struct coord_world *world = open_world(state);
    put(world, at_three);
    pass(world, 3 * HOUR);
    counts(world, 1, 0, 0);
    assert_true(update(world, "<-02>2", "2026b"));
    shows(world, "\"next\":\"2023-11-16T17:00:00.000Z\"");
}

/* Summer time is given up a day before it would begin: 2:30 was to fire at the end of the jump, and is no
 * less to come without one. */
static void a_jump_that_is_called_off_leaves_nothing_out(void **state)
{
    struct coord_world *world = open_world(state);
    world->time_ms = 1711800000000; /* 2024-03-30T12:00:00Z */
    known_rule = "CET-1CEST,M3.5.0,M10.5.0/3";
    put(world, "{\"schedule\":\"s\",\"queue\":\"q\",\"cron\":\"30 2 * * *\",\"time_zone\":\"Here/Town\"}");
    shows(world, "\"next\":\"2024-03-31T01:00:00.000Z\"");
    assert_true(update(world, "CET-1", "2026b"));
    shows(world, "\"next\":\"2024-03-31T01:30:00.000Z\"");
    assert_true(update(world, "CET-1CEST,M3.5.0,M10.5.0/3", "2026c"));
    shows(world, "\"next\":\"2024-03-31T01:00:00.000Z\"");
}

static void others_stay(void **state)
{
    struct coord_world *world = open_world(state);
    update(world, "<+00>0", "2026a");
    put(world, "{\"schedule\":\"s\",\"queue\":\"q\",\"cron\":\"0 15 * * *\",\"time_zone\":\"UTC+1\"}");
    assert_false(update(world, "<+02>-2", "2026a"));
    put(world, "{\"schedule\":\"s\",\"queue\":\"q\",\"cron\":\"0 15 * * *\",\"time_zone\":\"ABC-3\"}");
    assert_false(update(world, "<+02>-2", "2026a"));
    put(world, "{\"schedule\":\"s\",\"queue\":\"q\",\"cron\":\"0 15 * * *\"}");
    assert_false(update(world, "<+02>-2", "2026a"));
    known_rule = "<+00>0";
    put(world, "{\"schedule\":\"s\",\"queue\":\"q\",\"every\":\"2h\",\"time_zone\":\"Here/Town\"}");
    pass(world, HOUR);
    assert_true(update(world, "<+02>-2", "2026a"));
    shows(world, "\"next\":\"2023-11-15T14:00:00.000Z\"");
    known_rule = "<+00>0";
    put(world, at_three);
    assert_int_equal(coord_world_do(world, "schedule.pause", "{\"schedule\":\"s\"}"), OUTCOME_OK);
    assert_true(update(world, "<+02>-2", "2026a"));
    shows(world, "\"next\":null");
    assert_int_equal(coord_world_do(world, "schedule.resume", "{\"schedule\":\"s\"}"), OUTCOME_OK);
    shows(world, "\"next\":\"2023-11-16T13:00:00.000Z\"");
}

/* Rules that change at any time of the day, and are right for some days each. */
static void each_day_comes_once(void **state)
{
    struct coord_world *world = open_world(state);
    static const char *const rules[] = {"<+00>0", "<+01>-1", "<-01>1", "<+02>-2", "<-03>3"};
    uint64_t seed = 11;
    unsigned days = 0;
    put(world, at_three);
    for (int i = 0; i < 200; i++) {
        seed = seed * 6364136223846793005 + 1442695040888963407;
        uint64_t time_ms = world->time_ms + (seed >> 40) % (3 * DAY);
        pass(world, time_ms - world->time_ms);
        update(world, rules[(seed >> 33) % 5], "2026a");
        settle(world);
        pause(world);
        resume(world);
    }
    pass(world, 2 * DAY);
    pass(world,
         DAY - (world->time_ms - noon) % DAY); /* noon of UTC: no rule has 15:00 between 18:00 and then */
    days = (unsigned)((world->time_ms - noon) / DAY);
    counts(world, days, 0, 0);
}

static int tear_down(void **state)
{
    zone_source = &zone_built_in;
    return coord_world_tear_down(state);
}

#define ZONE_TEST(name) cmocka_unit_test_setup_teardown(name, coord_world_set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        ZONE_TEST(a_newer_rule_moves_the_next_time),
        ZONE_TEST(what_is_older_changes_nothing),
        ZONE_TEST(a_time_that_is_past_now_comes_at_once),
        ZONE_TEST(also_when_the_clock_was_set),
        ZONE_TEST(days_to_come_are_not_left_out),
        ZONE_TEST(a_time_that_was_met_does_not_come_again),
        ZONE_TEST(a_jump_that_is_called_off_leaves_nothing_out),
        ZONE_TEST(others_stay),
        ZONE_TEST(each_day_comes_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
