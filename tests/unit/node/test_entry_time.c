// links: daemon support
/* The time of entries, as nodes keep it whose wall clocks differ. */
#include "coordd/node/context.h"
#include "coordd/node/propose.h"
#include "coordd/node/time/entry_time.h"
#include "coordd/node/time/wall_clocks.h"

#include "coord/wall_time.h"
#include "coord/level.h"
#include "coordd/process/clock.h"
#include "tests/support/rows_memory.h"
#include "tests/unit/cmocka_all.h"

static const uint64_t SECOND = 1000, MINUTE = 60000;
static const uint64_t NOON = 1000000000000; /* what it really is when now_ms is 0 */

static uint64_t now_ms;
static uint64_t wrong_ms;    /* what the node takes for the right clock */
static uint64_t proposed_ms; /* the time of day that it wants set; 0: it does not */

uint64_t wallclock_ms(void)
{
    return NOON + now_ms + wrong_ms;
}

uint64_t wall_clocks_correct_ms(const struct node *node)
{
    (void)node;
    return wallclock_ms();
}

struct state_mark state_mark(const struct state *state)
{
    (void)state;
    return (struct state_mark){0};
}

uint64_t node_propose(struct node *node, const struct operation *operation, const void *args, uint64_t origin,
                      uint64_t request)
{
    (void)node, (void)origin, (void)request;
    assert_ptr_equal(operation, operation_clock_set);
    proposed_ms = ((const struct clock_set_args *)args)->wall_time_ms;
    return 1;
}

static int begin(void **state)
{
    (void)state;
    now_ms = MINUTE;
    wrong_ms = proposed_ms = 0;
    return 0;
}

static void pass(struct node *node, uint64_t ms)
{
    now_ms += ms;
    node->now_ms = now_ms;
}

/* `committed_ms`: of the newest entry that was committed. */
static uint64_t lead(struct node *node, uint64_t committed_ms)
{
    entry_time_start_leading(node, committed_ms);
    node->leader.term++;
    return entry_time_next(node);
}

static void follow(struct node *node, uint64_t stamp_ms)
{
    node->leader.term = 0;
    entry_time_follow(node, stamp_ms);
}

/* An eighth faster or slower, since `passed_ms` before. */
static void is_about(uint64_t stamp_ms, uint64_t wanted_ms, uint64_t passed_ms)
{
    assert_in_range(stamp_ms, wanted_ms - passed_ms / 8 - 10, wanted_ms + passed_ms / 8 + 10);
}

/* It led for a moment after its start, and nobody committed what it stamped. */
static void a_wrong_clock_is_forgotten_when_another_leads(void **state)
{
    (void)state;
    struct node node = {.now_ms = now_ms, .time.clock.known = true};
    wrong_ms = 12 * MINUTE;
    is_about(lead(&node, NOON + now_ms), NOON + now_ms + 12 * MINUTE, 0);
    pass(&node, 3);
    follow(&node, NOON + now_ms);
    pass(&node, 10 * SECOND);
    is_about(lead(&node, NOON + now_ms - 10 * SECOND), NOON + now_ms, 10 * SECOND);
}

static void what_was_committed_by_a_wrong_clock_stays(void **state)
{
    (void)state;
    struct node node = {.now_ms = now_ms, .time.clock.known = true};
    wrong_ms = 12 * MINUTE;
    uint64_t stamp_ms = lead(&node, NOON + now_ms);
    pass(&node, 3);
    follow(&node, stamp_ms);
    pass(&node, 10 * SECOND);
    wrong_ms = 0;
    assert_true(lead(&node, stamp_ms) >= stamp_ms);
}

static void it_never_falls(void **state)
{
    (void)state;
    struct node node = {.now_ms = now_ms, .time.clock.known = true};
    uint64_t last_ms = lead(&node, NOON + now_ms + MINUTE);
    assert_true(last_ms >= NOON + now_ms + MINUTE);
    for (uint64_t i = 0; i < 1000; i++) {
        if (i == 300) wrong_ms = 0 - 60 * MINUTE;
        if (i == 600) wrong_ms = 60 * MINUTE;
        pass(&node, i % 100);
        uint64_t stamp_ms = entry_time_next(&node);
        assert_in_range(stamp_ms, last_ms, last_ms + 2 * (i % 100) + 10);
        last_ms = stamp_ms;
        if (i % 7 == 0) follow(&node, last_ms);
        if (i % 7 == 0) last_ms = lead(&node, last_ms);
    }
}

static void it_went_on_while_the_cluster_was_stopped(void **state)
{
    (void)state;
    struct node node = {.now_ms = now_ms, .time.clock.known = true};
    follow(&node, NOON); /* old entries, that it applies when it starts */
    is_about(lead(&node, NOON - 600 * MINUTE), NOON + now_ms, 0);
}

/* It may be wrong by days, and time never falls. */
static void its_own_clock_does_not_count_before_others_were_heard(void **state)
{
    (void)state;
    struct node node = {.now_ms = now_ms};
    wrong_ms = 2880 * MINUTE;
    assert_true(lead(&node, NOON) == NOON);
    wrong_ms = 0;
    node.time.clock.known = true;
    is_about(entry_time_next(&node), NOON + now_ms, 0);
}

static void who_follows_keeps_it(void **state)
{
    (void)state;
    struct node node = {.now_ms = now_ms, .request.session.id = 1, .time.clock.known = true};
    wrong_ms = 12 * MINUTE;
    follow(&node, NOON + now_ms);
    pass(&node, 10 * MINUTE);
    is_about(lead(&node, NOON + now_ms - 10 * MINUTE), NOON + now_ms, 10 * MINUTE);
}

/* --- from level 3 on --- */

static void apply_set(struct rows *rows, uint64_t time_ms, uint64_t daytime)
{
    struct arena arena = {0};
    struct apply apply;
    apply_begin(&apply, rows, &arena, 1, 1, time_ms);
    clock_set(&apply, &(struct clock_set_args){daytime});
    arena_free(&arena);
}

/* It leaps by a day, forward or back, and the time of entries goes on as if nothing had happened. */
static void the_time_of_day_is_set_and_spans_go_on(void **state)
{
    (void)state;
    struct node node = {.now_ms = now_ms, .time.clock.known = true, .rows = rows_memory_begun()};
    uint64_t begun_ms = now_ms, stamp_ms = lead(&node, NOON + now_ms);
    for (int leap = 0; leap < 4; leap++) {
        wrong_ms = (uint64_t)(leap % 2 ? -1 : 1) * 1440 * MINUTE;
        pass(&node, 10 * SECOND);
        proposed_ms = 0;
        clock_steps_propose(&node);
        assert_true(proposed_ms == wallclock_ms());
        apply_set(node.rows, entry_time_next(&node), proposed_ms);
        assert_true(entry_time_next(&node) == stamp_ms + now_ms - begun_ms);
        assert_true(entry_time_wall_ms(&node) == wallclock_ms());
        pass(&node, 10 * SECOND);
        proposed_ms = 0;
        clock_steps_propose(&node);
        assert_true(!proposed_ms);
    }
    rows_memory_free(node.rows);
}

static void a_small_difference_is_removed_without_shortening_durations(void **state)
{
    (void)state;
    struct node node = {.now_ms = now_ms, .time.clock.known = true, .rows = rows_memory_begun()};
    uint64_t begun_ms = now_ms, stamp_ms = lead(&node, NOON + now_ms);
    wrong_ms = 900;
    while (now_ms - begun_ms < 20 * MINUTE) {
        pass(&node, 70);
        uint64_t elapsed_ms = now_ms - begun_ms;
        assert_in_range(entry_time_next(&node) - stamp_ms, elapsed_ms, elapsed_ms + elapsed_ms / 1000);
    }
    assert_true(entry_time_wall_ms(&node) == wallclock_ms());
    rows_memory_free(node.rows);
}

static void a_follower_does_not_stay_ahead_of_a_leader_that_has_slowed_down(void **state)
{
    (void)state;
    struct node node = {.now_ms = now_ms, .request.session.id = 1, .time.clock.known = true};
    follow(&node, NOON + now_ms);
    pass(&node, MINUTE);
    uint64_t leader_ms = NOON + now_ms - 800;
    follow(&node, leader_ms);
    entry_time_limit(&node, leader_ms + 2);
    entry_time_limit(&node, leader_ms + MINUTE); /* A late reply proves nothing. */
    assert_int_equal(lead(&node, leader_ms), leader_ms + 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(a_wrong_clock_is_forgotten_when_another_leads, begin),
        cmocka_unit_test_setup(what_was_committed_by_a_wrong_clock_stays, begin),
        cmocka_unit_test_setup(it_never_falls, begin),
        cmocka_unit_test_setup(it_went_on_while_the_cluster_was_stopped, begin),
        cmocka_unit_test_setup(its_own_clock_does_not_count_before_others_were_heard, begin),
        cmocka_unit_test_setup(who_follows_keeps_it, begin),
        cmocka_unit_test_setup(the_time_of_day_is_set_and_spans_go_on, begin),
        cmocka_unit_test_setup(a_small_difference_is_removed_without_shortening_durations, begin),
        cmocka_unit_test_setup(a_follower_does_not_stay_ahead_of_a_leader_that_has_slowed_down, begin),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
