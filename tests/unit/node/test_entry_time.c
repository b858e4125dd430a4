// links: node_fake support
/* The time of entries, as nodes keep it whose wall clocks differ. */
#include "coordd/node/time/entry_time.h"

#include "coord/wall_time.h"
#include "coord/level.h"
#include "tests/support/rows_memory.h"
#include "tests/unit/node/fake/node.h"

static const uint64_t SECOND = 1000, MINUTE = 60000;

/* Returns the time of day that the node has proposed since the last call, or 0. */
static uint64_t take_proposed_ms(void)
{
    struct command command;
    if (!fake.log.last) return 0;
    assert_true(command_decode(fake.log.commands[fake.log.last], &fake.arena, &command));
    assert_ptr_equal(command.operation, operation_clock_set);
    fake.log.last = 0;
    return ((const struct clock_set_args *)command.args)->wall_time_ms;
}

/* The node takes its own wall clock for the correct time. */
static void set_clock_error(struct node *node, uint64_t ahead_ms)
{
    fake.clock.ahead_ms = ahead_ms;
    node->time.clock.correct_ms = wallclock_ms();
}

static int begin(void **state)
{
    (void)state;
    fake_reset();
    return 0;
}

static void pass(struct node *node, uint64_t ms)
{
    node->now_ms = fake.clock.now_ms += ms;
    node->time.clock.correct_ms = wallclock_ms();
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
    struct node node = {.now_ms = fake.clock.now_ms,
                        .time.clock = {.correct_ms = fake_true_ms(), .known = true}};
    set_clock_error(&node, 12 * MINUTE);
    is_about(lead(&node, fake_true_ms()), fake_true_ms() + 12 * MINUTE, 0);
    pass(&node, 3);
    follow(&node, fake_true_ms());
    pass(&node, 10 * SECOND);
    is_about(lead(&node, fake_true_ms() - 10 * SECOND), fake_true_ms(), 10 * SECOND);
}

static void what_was_committed_by_a_wrong_clock_stays(void **state)
{
    (void)state;
    struct node node = {.now_ms = fake.clock.now_ms,
                        .time.clock = {.correct_ms = fake_true_ms(), .known = true}};
    set_clock_error(&node, 12 * MINUTE);
    uint64_t stamp_ms = lead(&node, fake_true_ms());
    pass(&node, 3);
    follow(&node, stamp_ms);
    pass(&node, 10 * SECOND);
    set_clock_error(&node, 0);
    assert_true(lead(&node, stamp_ms) >= stamp_ms);
}

static void an_entry_from_before_an_outage_does_not_set_it_back(void **state)
{
    (void)state;
    struct node node = {.now_ms = fake.clock.now_ms,
                        .time.clock = {.correct_ms = fake_true_ms(), .known = true}};
    uint64_t stamp_ms = lead(&node, fake_true_ms());
    node.apply.term = node.leader.term;
    pass(&node, SECOND);
    entry_time_now_ms(&node);
    pass(&node, 30 * SECOND);
    follow(&node, stamp_ms);
    assert_int_equal(lead(&node, stamp_ms), fake_true_ms());
}

static void a_late_first_entry_does_not_set_it_back(void **state)
{
    (void)state;
    struct node node = {.now_ms = fake.clock.now_ms,
                        .request.session = {.id = 1, .until_ms = fake.clock.now_ms + SESSION_TTL_MS},
                        .time.clock = {.correct_ms = fake_true_ms(), .known = true}};
    uint64_t stamp_ms = fake_true_ms();
    pass(&node, 30 * SECOND);
    follow(&node, stamp_ms);
    assert_int_equal(lead(&node, stamp_ms), fake_true_ms());
}

static void it_never_falls(void **state)
{
    (void)state;
    struct node node = {.now_ms = fake.clock.now_ms,
                        .time.clock = {.correct_ms = fake_true_ms(), .known = true}};
    uint64_t last_ms = lead(&node, fake_true_ms() + MINUTE);
    assert_true(last_ms >= fake_true_ms() + MINUTE);
    for (uint64_t i = 0; i < 1000; i++) {
        if (i == 300) set_clock_error(&node, 0 - 60 * MINUTE);
        if (i == 600) set_clock_error(&node, 60 * MINUTE);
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
    struct node node = {.now_ms = fake.clock.now_ms,
                        .time.clock = {.correct_ms = fake_true_ms(), .known = true}};
    follow(&node, FAKE_EPOCH_MS); /* old entries, that it applies when it starts */
    is_about(lead(&node, FAKE_EPOCH_MS - 600 * MINUTE), fake_true_ms(), 0);
}

/* It may be wrong by days, and time never falls. */
static void its_own_clock_does_not_count_before_others_were_heard(void **state)
{
    (void)state;
    struct node node = {.now_ms = fake.clock.now_ms};
    set_clock_error(&node, 2880 * MINUTE);
    assert_true(lead(&node, FAKE_EPOCH_MS) == FAKE_EPOCH_MS);
    set_clock_error(&node, 0);
    node.time.clock.known = true;
    is_about(entry_time_next(&node), fake_true_ms(), 0);
}

static void who_follows_keeps_it(void **state)
{
    (void)state;
    struct node node = {.now_ms = fake.clock.now_ms,
                        .request.session.id = 1,
                        .time.clock = {.correct_ms = fake_true_ms(), .known = true}};
    set_clock_error(&node, 12 * MINUTE);
    follow(&node, fake_true_ms());
    pass(&node, 10 * MINUTE);
    is_about(lead(&node, fake_true_ms() - 10 * MINUTE), fake_true_ms(), 10 * MINUTE);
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
    struct node node = {.now_ms = fake.clock.now_ms,
                        .time.clock = {.correct_ms = fake_true_ms(), .known = true},
                        .rows = rows_memory_begun()};
    uint64_t begun_ms = fake.clock.now_ms, stamp_ms = lead(&node, fake_true_ms());
    for (int leap = 0; leap < 4; leap++) {
        set_clock_error(&node, (uint64_t)(leap % 2 ? -1 : 1) * 1440 * MINUTE);
        pass(&node, 10 * SECOND);
        clock_steps_propose(&node);
        uint64_t proposed_ms = take_proposed_ms();
        assert_true(proposed_ms == wallclock_ms());
        apply_set(node.rows, entry_time_next(&node), proposed_ms);
        assert_true(entry_time_next(&node) == stamp_ms + fake.clock.now_ms - begun_ms);
        assert_true(entry_time_wall_ms(&node) == wallclock_ms());
        pass(&node, 10 * SECOND);
        clock_steps_propose(&node);
        assert_true(!take_proposed_ms());
    }
    rows_memory_free(node.rows);
}

static void a_small_difference_is_removed_without_shortening_durations(void **state)
{
    (void)state;
    struct node node = {.now_ms = fake.clock.now_ms,
                        .time.clock = {.correct_ms = fake_true_ms(), .known = true},
                        .rows = rows_memory_begun()};
    uint64_t begun_ms = fake.clock.now_ms, stamp_ms = lead(&node, fake_true_ms());
    set_clock_error(&node, 900);
    while (fake.clock.now_ms - begun_ms < 20 * MINUTE) {
        pass(&node, 70);
        uint64_t elapsed_ms = fake.clock.now_ms - begun_ms;
        assert_in_range(entry_time_next(&node) - stamp_ms, elapsed_ms, elapsed_ms + elapsed_ms / 1000);
    }
    assert_true(entry_time_wall_ms(&node) == wallclock_ms());
    rows_memory_free(node.rows);
}

static void a_follower_does_not_stay_ahead_of_a_leader_that_has_slowed_down(void **state)
{
    (void)state;
    struct node node = {.now_ms = fake.clock.now_ms,
                        .request.session.id = 1,
                        .time.clock = {.correct_ms = fake_true_ms(), .known = true}};
    follow(&node, fake_true_ms());
    pass(&node, MINUTE);
    uint64_t leader_ms = fake_true_ms() - 800;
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
        cmocka_unit_test_setup(an_entry_from_before_an_outage_does_not_set_it_back, begin),
        cmocka_unit_test_setup(a_late_first_entry_does_not_set_it_back, begin),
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
