// links: api lib support
/* The metrics of circuit breakers, from the events of entries and from the state store. */
#include "tests/unit/api/figures_test.h"

enum { SHOWN = 50, SCAN_STEP = 1000 };

static void restart(void)
{
    figures_free(figures);
    figures = figures_new();
}

static void events_show_the_state_immediately(void **state)
{
    (void)state;
    act("breaker.report", "{'name':'pay','failed':50}");
    assert_true(shows("coordd_breaker_state{breaker=\"pay\",state=\"open\"} 1"));
    assert_true(shows("coordd_breaker_state{breaker=\"pay\",state=\"closed\"} 0"));
    act("breaker.patch", "{'name':'pay','turn':'half_open'}");
    assert_true(shows("coordd_breaker_state{breaker=\"pay\",state=\"open\"} 0"));
    assert_true(shows("coordd_breaker_state{breaker=\"pay\",state=\"half_open\"} 1"));
}

static void an_open_breaker_is_found_among_many_after_a_restart(void **state)
{
    (void)state;
    char json[64];
    for (int i = 0; i < SCAN_STEP + 100; i++) {
        snprintf(json, sizeof json, "{'name':'closed-%d','ok':1}", i);
        act("breaker.report", json);
    }
    act("breaker.patch", "{'name':'pay','turn':'held_open'}");
    restart();
    look(0);
    assert_true(shows("coordd_breakers{state=\"open\"} 0")); /* One refresh reads only SCAN_STEP rows. */
    look(1000);
    assert_true(shows("coordd_breakers{state=\"open\"} 1"));
    assert_true(shows("coordd_breakers{state=\"closed\"} 1100"));
    assert_true(shows("coordd_breaker_state{breaker=\"pay\",state=\"open\"} 1"));
    assert_int_equal(lines_of("coordd_breaker_state{"), 3 * SHOWN);
}

/* The node may install a snapshot in which the breaker was closed and evicted. */
static void a_breaker_that_vanishes_without_an_event_is_closed(void **state)
{
    (void)state;
    act("breaker.report", "{'name':'pay','failed':50}");
    coord_world_free(world);
    world = coord_world_new();
    look(0);
    assert_true(shows("coordd_breaker_state{breaker=\"pay\",state=\"open\"} 0"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(events_show_the_state_immediately),
        TEST(an_open_breaker_is_found_among_many_after_a_restart),
        TEST(a_breaker_that_vanishes_without_an_event_is_closed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
