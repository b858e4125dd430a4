// links: lib api support
/* Schedules when the clock is set: nothing runs twice, nothing stands still. */
#include "coord/level.h"
#include "tests/unit/schedule/schedule_test.h"

static void set_clock(struct coord_world *world, uint64_t wall_time_ms)
{
    char json[64];
    snprintf(json, sizeof json, "{\"time\":%llu}", (unsigned long long)wall_time_ms);
    assert_int_equal(coord_world_do(world, "clock.set", json), OUTCOME_OK);
    settle(world);
}

/* Its clock was a little ahead, and is corrected right after a firing. */
static void every_does_not_fire_again_when_the_clock_goes_back_a_little(void **state)
{
    struct coord_world *world = begin(state);
    put(world, "{\"schedule\":\"s\",\"queue\":\"q\",\"every\":\"24h\",\"overlap\":\"allow\"}");
    pass(world, DAY + SECOND);
    counts(world, 1, 0, 0);
    set_clock(world, noon + DAY - 2 * SECOND);
    pass(world, DAY - MINUTE);
    counts(world, 1, 0, 0);
    pass(world, 2 * MINUTE);
    counts(world, 2, 0, 0);
}

static void what_has_ended_does_not_begin_again_when_the_clock_goes_back_a_little(void **state)
{
    struct coord_world *world = begin(state);
    char json[200];
    snprintf(json, sizeof json,
             "{\"schedule\":\"s\",\"queue\":\"q\",\"every\":\"1h\",\"end\":%llu,\"overlap\":\"allow\"}",
             (unsigned long long)noon + HOUR);
    put(world, json);
    pass(world, HOUR + SECOND);
    set_clock(world, noon + HOUR - 2 * SECOND);
    pass(world, HOUR);
    counts(world, 1, 0, 0);
}

static void what_fires_every_hour_goes_on_when_the_clock_goes_back(void **state)
{
    static const char *const times[] = {"\"cron\":\"*/15 * * * *\"", "\"every\":\"15m\""};
    struct coord_world *world = begin(state);
    for (size_t i = 0; i < 2; i++) {
        char json[200];
        snprintf(json, sizeof json, "{\"schedule\":\"s\",\"queue\":\"q\",%s,\"overlap\":\"allow\"}",
                 times[i]);
        put(world, json);
        pass(world, HOUR + SECOND);
        set_clock(world,
                  wall_time_ms(&(struct apply){.rows = world->rows, .time_ms = world->time_ms}) - 2 * HOUR);
        pass(world, HOUR);
        counts(world, 8, 0, 0);
        assert_int_equal(coord_world_do(world, "schedule.delete", "{\"schedule\":\"s\"}"), OUTCOME_NOTHING);
    }
}

/* By a little less than whole hours: the next hour is not left out. */
static void every_hour_comes_though_the_clock_goes_back_by_days(void **state)
{
    struct coord_world *world = begin(state);
    put(world, "{\"schedule\":\"s\",\"queue\":\"q\",\"cron\":\"@hourly\",\"overlap\":\"allow\"}");
    pass(world, HOUR / 2);
    set_clock(world, noon + HOUR / 2 - 2 * DAY + 5 * SECOND);
    pass(world, HOUR / 2);
    counts(world, 1, 0, 0);
}

/* Times that lie unevenly, and a clock that is set every seven minutes, there and back: each is met once. */
static void small_corrections_repeat_nothing_and_leave_nothing_out(void **state)
{
    static const char *const crons[] = {"0,10 * * * *", "*/45 * * * *", "*/30 * * * mon-fri"};
    static const unsigned fired[] = {48, 48, 23}; /* from Friday noon to Saturday noon */
    struct coord_world *world = begin(state);
    for (size_t i = 0; i < 6; i++) {
        char json[200];
        uint64_t by_ms = i % 2 ? 3 * MINUTE : 2 * SECOND;
        pass(world, 9 * DAY - (world->time_ms - noon) % (7 * DAY));
        snprintf(json, sizeof json,
                 "{\"schedule\":\"s\",\"queue\":\"q%zu\",\"cron\":\"%s\",\"overlap\":\"allow\"}", i,
                 crons[i / 2]);
        put(world, json);
        for (unsigned turn = 0; turn < 206; turn++) {
            uint64_t now_ms = wall_time_ms(&(struct apply){.rows = world->rows, .time_ms = world->time_ms});
            if (turn % 2) pause(world); /* a clock that is set forward would pass a firing meanwhile */
            set_clock(world, turn % 2 ? now_ms - by_ms : now_ms + by_ms);
            if (turn % 2) resume(world);
            pass(world, 7 * MINUTE + SECOND);
        }
        counts(world, fired[i / 2], 0, 0);
        snprintf(json, sizeof json, "{\"queue\":\"q%zu\",\"force\":true}", i);
        assert_int_equal(coord_world_do(world, "queue.delete", json), OUTCOME_OK);
        assert_int_equal(coord_world_do(world, "schedule.delete", "{\"schedule\":\"s\"}"), OUTCOME_NOTHING);
    }
}

/* As a machine that begins in 1970 and is told the time then: nothing of it is met twice, or made up for. */
static void a_clock_that_comes_back_repeats_nothing(void **state)
{
    static const char *const times[] = {
        "\"cron\":\"0 3 * * *\"",   "\"cron\":\"@hourly\"",
        "\"every\":\"24h\"",        "\"cron\":\"*/30 * * * mon-fri\"",
        "\"cron\":\"0 9 * * mon\"", "\"every\":\"1h\",\"start\":1000000000000"};
    static const unsigned fired[] = {1, 24, 1, 48, 0, 24}; /* a day; it begins on a Wednesday */
    struct coord_world *world = begin(state);
    for (size_t i = 0; i < sizeof times / sizeof *times; i++) {
        char json[200];
        snprintf(json, sizeof json,
                 "{\"schedule\":\"s\",\"queue\":\"q\",%s,\"overlap\":\"allow\",\"misfire\":\"all\"}",
                 times[i]);
        put(world, json);
        pass(world, DAY + MINUTE);
        counts(world, fired[i], 0, 0);
        uint64_t now_ms = wall_time_ms(&(struct apply){.rows = world->rows, .time_ms = world->time_ms});
        set_clock(world, MINUTE);
        pass(world, MINUTE);
        set_clock(world, now_ms + MINUTE + SECOND);
        counts(world, fired[i], 0, 0);
        pass(world, DAY - 3 * MINUTE);
        counts(world, 2 * fired[i] - (i == 2), 0, 0);
        assert_int_equal(coord_world_do(world, "schedule.delete", "{\"schedule\":\"s\"}"), OUTCOME_NOTHING);
        pass(world, 2 * MINUTE);
    }
}

/* Set wrong and right again, hundreds of times: by whole hours, halves, and anything else. */
static void what_fires_every_hour_keeps_its_pace(void **state)
{
    static const char *const times[] = {"\"cron\":\"@hourly\"", "\"every\":\"1h\"",
                                        "\"every\":\"1h\",\"start\":1000000000000"};
    static const uint64_t by[] = {19800000, 1800000, 3600000, 4000, 1234567, 86400000};
    struct coord_world *world = begin(state);
    uint64_t seed = 3;
    for (size_t i = 0; i < sizeof times / sizeof *times; i++) {
        char json[200], *fired;
        snprintf(json, sizeof json, "{\"schedule\":\"s\",\"queue\":\"q\",%s,\"overlap\":\"allow\"}",
                 times[i]);
        put(world, json);
        uint64_t from_ms = world->time_ms;
        for (int turn = 0; turn < RANDOM_LIVES(100); turn++) {
            seed = seed * 6364136223846793005 + 1442695040888963407;
            pass(world, (seed >> 40) % (2 * HOUR));
            uint64_t off_ms = by[(seed >> 33) % 6];
            set_clock(world, (seed >> 50) % 2 ? world->time_ms + off_ms : world->time_ms - off_ms);
            pause(world);
            resume(world);
            set_clock(world, world->time_ms);
        }
        shows(world, "\"fired\":");
        fired = strstr((char *)world->answer.data, "\"fired\":");
        long long more = strtoll(fired + 8, NULL, 10) - (long long)((world->time_ms - from_ms) / HOUR);
        if (more < -1 || more > 1) fail_msg("%s: %lld more than hours", times[i], more);
        assert_int_equal(coord_world_do(world, "schedule.delete", "{\"schedule\":\"s\"}"), OUTCOME_NOTHING);
    }
}

/* What came by the right clock while it was wrong was missed. */
static void what_came_meanwhile_is_made_up_for(void **state)
{
    struct coord_world *world = begin(state);
    put(world, "{\"schedule\":\"s\",\"queue\":\"q\",\"cron\":\"0 13 * * *\"}");
    set_clock(world, MINUTE);
    pass(world, 2 * HOUR);
    counts(world, 0, 0, 0);
    set_clock(world, noon + 2 * HOUR);
    counts(world, 1, 0, 0);
    shows(world, "\"next\":\"2023-11-16T13:00:00.000Z\"");
}

/* A day ahead for a while. Then each day has its firing again, also one that an outage put off. */
static void a_clock_that_was_wrong_leaves_nothing_out(void **state)
{
    struct coord_world *world = begin(state);
    put(world, "{\"schedule\":\"s\",\"queue\":\"q\",\"cron\":\"0 13 * * *\",\"overlap\":\"allow\"}");
    set_clock(world, noon + 2 * DAY);
    counts(world, 1, 0, 1); /* of two that seemed missed */
    set_clock(world, noon);
    pass(world, 2 * HOUR);
    counts(world, 2, 0, 1);
    at(world, world->time_ms + DAY);
    counts(world, 3, 0, 1);
}

/* It was made while the clock was days ahead. */
static void a_paused_one_is_resumed_by_the_new_time(void **state)
{
    struct coord_world *world = begin(state);
    put(world, "{\"schedule\":\"s\",\"queue\":\"q\",\"every\":\"1h\",\"paused\":true}");
    set_clock(world, noon - 2 * DAY);
    assert_int_equal(coord_world_do(world, "schedule.resume", "{\"schedule\":\"s\"}"), OUTCOME_OK);
    pass(world, HOUR);
    counts(world, 1, 0, 0);
}

/* It has fired today, and the clock goes back: before, while, or after it is paused, or not at all. */
static void a_pause_lets_nothing_fire_again(void **state)
{
    static const char *const times[] = {"\"cron\":\"0 13 * * *\"",
                                        "\"every\":\"24h\",\"start\":1700053200000"};
    struct coord_world *world = begin(state);
    for (size_t i = 0; i < 8; i++) {
        size_t set = i / 2, by_ms = i % 2 ? 5 * SECOND : HOUR;
        char json[200];
        pass(world, DAY - (world->time_ms - noon) % DAY);
        snprintf(json, sizeof json, "{\"schedule\":\"s\",\"queue\":\"q\",%s,\"overlap\":\"allow\"}",
                 times[i % 2]);
        put(world, json);
        pass(world, HOUR + SECOND);
        counts(world, 1, 0, 0);
        for (size_t step = 0; step < 3; step++) {
            if (step == set) set_clock(world, world->time_ms - by_ms);
            if (step == 0) pause(world);
            if (step == 1) resume(world);
        }
        pass(world, DAY - MINUTE);
        counts(world, 1, 0, 0);
        pass(world, HOUR + 2 * MINUTE);
        counts(world, 2, 0, 0);
        set_clock(world, world->time_ms);
        assert_int_equal(coord_world_do(world, "schedule.delete", "{\"schedule\":\"s\"}"), OUTCOME_NOTHING);
    }
}

static void raise_to(struct coord_world *world, uint64_t level)
{
    char json[32];
    snprintf(json, sizeof json, "{\"level\":%llu}", (unsigned long long)level);
    assert_int_equal(coord_world_do(world, "cluster.raise", json), OUTCOME_OK);
}

/* The time of day begins with level 3, also in one step from the first; level 2 changes no timer. */
static void timers_move_once_when_the_level_rises(void **state)
{
    struct coord_world *world = begin(state);
    for (uint64_t first = 1; first <= 2; first++) {
        level_begin(world->rows, first);
        put(world, "{\"schedule\":\"s\",\"queue\":\"q\",\"cron\":\"@hourly\",\"overlap\":\"allow\"}");
        if (first == 1) {
            raise_to(world, 2);
            assert_false(coord_has_deferred(world->rows));
            level_begin(world->rows, first);
        }
        assert_true(next_timer(world) == 0 && coord_timer_ms(world->rows) != UINT64_MAX);
        raise_to(world, 3);
        assert_true(coord_has_deferred(world->rows));
        settle(world);
        assert_true(next_timer(world) > world->time_ms);
        raise_to(world, 3);
        assert_false(coord_has_deferred(world->rows));
        pass(world, HOUR);
        counts(world, 1, 0, 0);
        assert_int_equal(coord_world_do(world, "schedule.delete", "{\"schedule\":\"s\"}"), OUTCOME_NOTHING);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        COORD_TEST(every_does_not_fire_again_when_the_clock_goes_back_a_little),
        COORD_TEST(what_has_ended_does_not_begin_again_when_the_clock_goes_back_a_little),
        COORD_TEST(what_fires_every_hour_goes_on_when_the_clock_goes_back),
        COORD_TEST(every_hour_comes_though_the_clock_goes_back_by_days),
        COORD_TEST(small_corrections_repeat_nothing_and_leave_nothing_out),
        COORD_TEST(a_clock_that_comes_back_repeats_nothing),
        COORD_TEST(what_fires_every_hour_keeps_its_pace),
        COORD_TEST(what_came_meanwhile_is_made_up_for),
        COORD_TEST(a_clock_that_was_wrong_leaves_nothing_out),
        COORD_TEST(a_paused_one_is_resumed_by_the_new_time),
        COORD_TEST(a_pause_lets_nothing_fire_again),
        COORD_TEST(timers_move_once_when_the_level_rises),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
