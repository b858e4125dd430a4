// links: api lib support
/* What the history of a group adds up. */
#include "tests/unit/cmocka_all.h"
#include "tests/unit/group/group_world.h"

enum { MINUTE_MS = 60 * 1000 };

static void join(struct coord_world *world, const char *id)
{
    assert_int_equal(GROUP_DO(world, "group.join", "{'group':'g','id':'%s'}", id), OUTCOME_CREATED);
}

static void flap(struct coord_world *world, const char *id)
{
    group_world_silence(world, "g", id);
    join(world, id);
}

/* The first figure of that name behind `after`. */
static unsigned long long figure(struct coord_world *world, const char *after, const char *name)
{
    char label[64];
    const char *at = strstr((const char *)world->answer.data, after);
    snprintf(label, sizeof label, "\"%s\":", name);
    assert_true(at && (at = strstr(at, label)));
    return strtoull(at + strlen(label), NULL, 10);
}

static void flaps_of_all_are_those_of_each(void **state)
{
    struct coord_world *world = *state;
    GROUP_DO(world, "group.put", "{'group':'g','guard':0}");
    join(world, "a");
    join(world, "b");
    flap(world, "a");
    flap(world, "a");
    flap(world, "b");
    assert_int_equal(GROUP_ASK(world, "group.history", "{'group':'g'}"), OUTCOME_OK);
    assert_int_equal(figure(world, "\"all\"", "flaps"), 3);
    assert_int_equal(figure(world, "\"id\":\"a\"", "flaps"), 2);
    assert_int_equal(figure(world, "\"id\":\"b\"", "flaps"), 1);
}

/* Lately: within an hour from the last one. */
static void flaps_are_forgotten(void **state)
{
    struct coord_world *world = *state;
    GROUP_DO(world, "group.put", "{'group':'g','guard':0}");
    join(world, "a");
    flap(world, "a");
    group_world_pass(world, 60 * MINUTE_MS);
    GROUP_ASK(world, "group.get_member", "{'group':'g','id':'a'}");
    assert_int_equal(figure(world, "\"id\":\"a\"", "flaps"), 1);
    group_world_pass(world, 1);
    GROUP_ASK(world, "group.get_member", "{'group':'g','id':'a'}");
    assert_int_equal(figure(world, "\"id\":\"a\"", "flaps"), 0);
    GROUP_ASK(world, "group.history", "{'group':'g'}");
    assert_int_equal(figure(world, "\"all\"", "flaps"), 0);
    assert_int_equal(figure(world, "\"id\":\"a\"", "flaps"), 0);
    assert_int_equal(figure(world, "\"id\":\"a\"", "failures"), 1);
}

/* A page of few is a page of few: `all` is of that page, the cursor leads to the next. */
static void pages_add_up(void **state)
{
    struct coord_world *world = *state;
    GROUP_DO(world, "group.put", "{'group':'g','guard':0}");
    join(world, "a");
    join(world, "b");
    flap(world, "b");
    GROUP_ASK(world, "group.history", "{'group':'g','limit':1}");
    assert_int_equal(figure(world, "\"all\"", "failures"), 0);
    assert_true(coord_world_says(world, "\"cursor\":\"a\""));
    GROUP_ASK(world, "group.history", "{'group':'g','limit':1,'cursor':'a'}");
    assert_int_equal(figure(world, "\"all\"", "failures"), 1);
    assert_true(coord_world_says(world, "\"cursor\":null"));
}

/* More transitions than are kept, all within one hour of the day: the days say the rest, and no window holds
 * more time than it has. */
static void windows_hold_no_more_than_their_time(void **state)
{
    struct coord_world *world = *state;
    GROUP_DO(world, "group.put", "{'group':'g','guard':0}");
    join(world, "a");
    for (int i = 0; i < 60; i++) {
        group_world_pass(world, 10 * MINUTE_MS);
        group_world_silence(world, "g", "a");
        group_world_pass(world, 10 * MINUTE_MS);
        join(world, "a");
    }
    static const struct {
        const char *name;
        unsigned long long ms;
    } windows[] = {{"\"last_1h\"", 60ull * MINUTE_MS},
                   {"\"last_24h\"", 1440ull * MINUTE_MS},
                   {"\"last_7d\"", 10080ull * MINUTE_MS},
                   {"\"ever\"", 1200ull * MINUTE_MS}};
    GROUP_ASK(world, "group.history", "{'group':'g','id':'a'}");
    for (size_t i = 0; i < sizeof windows / sizeof *windows; i++) {
        unsigned long long up = figure(world, windows[i].name, "up_ms"),
                           down = figure(world, windows[i].name, "down_ms");
        assert_true(up + down <= windows[i].ms);
        assert_true(up + down <= 1200ull * MINUTE_MS); /* it has not been there for longer */
    }
    assert_int_equal(figure(world, "\"last_1h\"", "up_ms"), 30 * MINUTE_MS);
    assert_int_equal(figure(world, "\"ever\"", "up_ms"), 600 * MINUTE_MS);
}

#define HOUR_MS (60ull * MINUTE_MS)
#define DAY_MS (24 * HOUR_MS)

static void go_down(struct coord_world *world, uint64_t span_ms)
{
    group_world_silence(world, "g", "a");
    group_world_pass(world, span_ms);
    join(world, "a");
}

static uint64_t down_ms(struct coord_world *world, const char *window)
{
    GROUP_ASK(world, "group.history", "{'group':'g','id':'a'}");
    return figure(world, window, "down_ms");
}

/* Two hours down at midnight, then a good day on which many heartbeats are late. */
static void late_heartbeats_are_no_outage(void **state)
{
    struct coord_world *world = *state;
    GROUP_DO(world, "group.put", "{'group':'g','guard':0}");
    group_world_pass(world, DAY_MS - world->time_ms % DAY_MS);
    join(world, "a");
    go_down(world, 2 * HOUR_MS);
    group_world_pass(world, 18 * HOUR_MS);
    for (int i = 0; i < 70; i++) {
        group_world_observe(world, 1, "g", "a", i % 2 ? OBSERVED_HEARD : OBSERVED_SILENT, 0);
        group_world_pass(world, MINUTE_MS / 2);
    }
    assert_int_equal(down_ms(world, "\"last_1h\""), 0);
    assert_int_equal(figure(world, "\"last_1h\"", "up_ms"), HOUR_MS);
    assert_int_equal(figure(world, "\"id\":\"a\"", "uptime_ms"), 18 * HOUR_MS + 35 * MINUTE_MS);
    assert_int_equal(down_ms(world, "\"last_24h\""), 2 * HOUR_MS);
    group_world_pass(world, 9 * HOUR_MS);
    assert_int_equal(down_ms(world, "\"last_24h\""), 0);
}

/* Of the day on which the changes begin that are kept, the others are told once. */
static void outages_are_counted_once(void **state)
{
    struct coord_world *world = *state;
    GROUP_DO(world, "group.put", "{'group':'g','guard':0}");
    group_world_pass(world, DAY_MS - world->time_ms % DAY_MS);
    join(world, "a");
    group_world_pass(world, 10 * DAY_MS + HOUR_MS);
    for (int i = 0; i < 40; i++) {
        go_down(world, MINUTE_MS);
        group_world_pass(world, MINUTE_MS);
    }
    assert_int_equal(down_ms(world, "\"ever\""), 40 * MINUTE_MS);
    assert_int_equal(down_ms(world, "\"last_7d\""), 40 * MINUTE_MS);
    assert_int_equal(down_ms(world, "\"last_24h\""), 40 * MINUTE_MS);
    assert_int_equal(figure(world, "\"last_7d\"", "up_ms"), 7 * DAY_MS - 40ull * MINUTE_MS);
    group_world_pass(world, 2 * HOUR_MS);
    assert_int_equal(down_ms(world, "\"last_1h\""), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        COORD_TEST(flaps_of_all_are_those_of_each),
        COORD_TEST(flaps_are_forgotten),
        COORD_TEST(pages_add_up),
        COORD_TEST(windows_hold_no_more_than_their_time),
        COORD_TEST(late_heartbeats_are_no_outage),
        COORD_TEST(outages_are_counted_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
