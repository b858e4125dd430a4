// links: lib support
/* The leader's lease clock, by the steps of lib/coord/lease/README.md. Heartbeat 100 ms: a deadline
 * lies at contact + TTL * 1.01 + 100. */
#include "coord/lease/lease_clock.h"
#include "tests/support/rows_memory.h"
#include "tests/unit/cmocka_all.h"

struct world {
    struct rows *rows;
    struct arena arena;
    struct lease_clock *clock;
    uint64_t index;
};

/* A lease of that TTL in the rows. */
static uint64_t make(struct world *world, uint64_t ttl_ms)
{
    struct apply apply;
    apply_begin(&apply, world->rows, &world->arena, ++world->index, 1, 0);
    return lease_start(&apply, LEASE_NAMED, ttl_ms, slice_of(NULL, 0), slice_of(NULL, 0));
}

static void follow(struct world *world, uint64_t lease, uint64_t ttl_ms, uint64_t generation, uint64_t now_ms)
{
    struct lease_change change = {.lease = lease, .ttl_ms = ttl_ms, .generation = generation};
    lease_clock_follow(world->clock, &change, now_ms);
    lease_clock_check(world->clock);
}

static size_t due(struct world *world, uint64_t by_ms, struct lease_expire_item *items, size_t max)
{
    size_t count = lease_clock_due(world->clock, by_ms, items, max);
    lease_clock_check(world->clock);
    return count;
}

static void start_leading(struct world *world, uint64_t now_ms)
{
    lease_clock_start_leading(world->clock, world->rows, &world->arena, 1, now_ms);
    while (lease_clock_load(world->clock, now_ms)) continue;
    lease_clock_check(world->clock);
}

/* Step 1: whatever a leader before may have promised is over no sooner than a full TTL from now. */
static void taking_office_gives_everybody_a_full_ttl(void **state)
{
    struct world *world = *state;
    uint64_t lease = make(world, 1000);
    assert_false(lease_clock_is_leading(world->clock));
    assert_int_equal(lease_clock_state(world->clock, lease), LEASE_GONE);
    start_leading(world, 50000);
    assert_true(lease_clock_is_leading(world->clock));
    assert_int_equal(lease_clock_next_ms(world->clock), 50000 + 1010 + 100);
    assert_int_equal(lease_clock_remaining(world->clock, lease, 50000), 1000);
    assert_int_equal(lease_clock_remaining(world->clock, lease, 50999), 1);
    assert_int_equal(lease_clock_remaining(world->clock, lease, 51001), 0);
}

static void a_storm_is_spread_but_never_early(void **state)
{
    struct world *world = *state;
    enum { MANY = 5000 };
    struct lease_expire_item items[MANY];
    for (int i = 0; i < MANY; i++) make(world, 10000);
    start_leading(world, 1000);
    assert_int_equal(due(world, 1000 + 10100 + 99, items, MANY), 0);
    size_t at_once = due(world, 1000 + 10100 + 100, items, MANY);
    assert_true(at_once >= 500 &&
                at_once <= 700); /* those beyond the first 500 have jitter, a few of it none */
    assert_int_equal(due(world, 1000 + 10100 + 100 + 1000, items, MANY), MANY - at_once);
}

/* Step 3: from when the renewal arrived, not from when its round was confirmed. */
static void a_renewal_counts_from_its_arrival(void **state)
{
    struct world *world = *state;
    uint64_t lease = make(world, 1000);
    start_leading(world, 0);
    assert_true(lease_clock_renew(world->clock, lease, 700));
    assert_int_equal(lease_clock_next_ms(world->clock), 700 + 1010 + 100);
    assert_true(lease_clock_renew(world->clock, lease, 600)); /* an older one that was confirmed later */
    assert_int_equal(lease_clock_next_ms(world->clock), 700 + 1010 + 100);
    assert_int_equal(lease_clock_remaining(world->clock, lease, 800), 900);
    assert_false(lease_clock_renew(world->clock, 4711, 700));
    assert_false(lease_clock_renew(world->clock, 0, 700));
    lease_clock_check(world->clock);
}

/* Steps 2a, 3 and 4: what was handed out for an expiry is renewed no more, and handed out once. */
static void an_expiring_lease_is_not_renewed(void **state)
{
    struct world *world = *state;
    struct lease_expire_item items[4];
    uint64_t first = make(world, 1000), second = make(world, 2000);
    start_leading(world, 0);
    assert_int_equal(due(world, 1109, items, 4), 0);
    assert_int_equal(due(world, 1110, items, 4), 1);
    assert_int_equal(items[0].lease, first);
    assert_int_equal(items[0].generation, 1);
    assert_int_equal(lease_clock_state(world->clock, first), LEASE_EXPIRING);
    assert_int_equal(lease_clock_state(world->clock, second), LEASE_ALIVE);
    assert_false(lease_clock_renew(world->clock, first, 1111));
    assert_int_equal(lease_clock_remaining(world->clock, first, 500), 0);
    assert_int_equal(due(world, 1110, items, 4), 0);
    follow(world, first, 0, 0, 1200); /* its end was applied */
    assert_int_equal(lease_clock_state(world->clock, first), LEASE_GONE);
    assert_int_equal(lease_clock_count(world->clock), 1);
}

static void due_hands_out_at_most_what_is_asked(void **state)
{
    struct world *world = *state;
    struct lease_expire_item items[3];
    for (int i = 0; i < 8; i++) make(world, 1000);
    start_leading(world, 0);
    assert_int_equal(due(world, 5000, items, 3), 3);
    assert_int_equal(due(world, 5000, items, 3), 3);
    assert_int_equal(due(world, 5000, items, 3), 2);
    assert_int_equal(lease_clock_next_ms(world->clock), UINT64_MAX);
}

/* The generation: a command of the owner that came into the log before voids the expiry. */
static void a_touch_voids_an_expiry(void **state)
{
    struct world *world = *state;
    struct lease_expire_item items[1];
    uint64_t lease = make(world, 1000);
    start_leading(world, 0);
    assert_int_equal(due(world, 2000, items, 1), 1);
    follow(world, lease, 1000, 9, 2050);
    assert_int_equal(lease_clock_state(world->clock, lease), LEASE_ALIVE);
    assert_int_equal(lease_clock_next_ms(world->clock), 2050 + 1010 + 100);
    assert_int_equal(due(world, 9000, items, 1), 1);
    assert_int_equal(items[0].generation, 9);
}

static void what_was_not_proposed_is_due_again(void **state)
{
    struct world *world = *state;
    struct lease_expire_item items[2], again[2];
    uint64_t first = make(world, 1000);
    make(world, 1000);
    start_leading(world, 0);
    assert_int_equal(due(world, 2000, items, 2), 2);
    follow(world, first, 1000, 5, 2000); /* touched meanwhile */
    lease_clock_not_proposed(world->clock, items, 2);
    lease_clock_check(world->clock);
    assert_int_equal(due(world, 2000, again, 2), 1);
    assert_int_not_equal(again[0].lease, first);
}

/* Step 5: a leader that could not listen lets the time of its absence pass for nobody. */
static void a_gap_moves_every_deadline(void **state)
{
    struct world *world = *state;
    struct lease_expire_item items[2];
    make(world, 1000);
    make(world, 3000);
    start_leading(world, 0);
    lease_clock_gap(world->clock, 5000, 5000);
    assert_int_equal(lease_clock_next_ms(world->clock), 1110 + 5000);
    assert_int_equal(due(world, 1110 + 4999, items, 2), 0);
    assert_int_equal(due(world, 3130 + 5000, items, 2), 2);
}

/* ... but a leader whose turns are all slow ends leases nevertheless, late by one gap. */
static void gaps_do_not_add_up(void **state)
{
    struct world *world = *state;
    struct lease_expire_item items[2];
    make(world, 1000);
    uint64_t renewed = make(world, 1000);
    start_leading(world, 0);
    for (uint64_t now_ms = 300; now_ms <= 1200; now_ms += 300) lease_clock_gap(world->clock, 300, now_ms);
    lease_clock_check(world->clock);
    assert_true(lease_clock_renew(world->clock, renewed, 1200));
    assert_int_equal(due(world, 1110 + 299, items, 2), 0);
    assert_int_equal(due(world, 1110 + 300, items, 2), 1);
    assert_int_equal(due(world, 1200 + 1110, items, 2), 1);
}

/* Step 6. */
static void losing_office_forgets_everything(void **state)
{
    struct world *world = *state;
    uint64_t lease = make(world, 1000);
    start_leading(world, 0);
    lease_clock_stop_leading(world->clock);
    lease_clock_check(world->clock);
    assert_int_equal(lease_clock_count(world->clock), 0);
    assert_int_equal(lease_clock_next_ms(world->clock), UINT64_MAX);
    assert_false(lease_clock_renew(world->clock, lease, 1));
    start_leading(world, 9000);
    assert_int_equal(lease_clock_next_ms(world->clock), 9000 + 1010 + 100);
}

static int set_up(void **state)
{
    struct world *world = test_calloc(1, sizeof *world);
    world->rows = rows_memory_begun();
    world->clock = lease_clock_new(100);
    *state = world;
    return 0;
}

static int tear_down(void **state)
{
    struct world *world = *state;
    lease_clock_free(world->clock);
    rows_memory_free(world->rows);
    arena_free(&world->arena);
    test_free(world);
    return 0;
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

/* --- step 7 --- */

static void write_down(struct world *world, const struct lease_silent_item *items, size_t count)
{
    struct apply apply;
    apply_begin(&apply, world->rows, &world->arena, ++world->index, 1, 0);
    for (size_t i = 0; i < count; i++) lease_silent(&apply, items[i].lease, items[i].left_ms, 0);
}

static void renewals_in_rhythm_are_never_written_down(void **state)
{
    struct world *world = *state;
    struct lease_silent_item items[4];
    uint64_t lease = make(world, 9000);
    start_leading(world, 0);
    for (uint64_t now_ms = 3000; now_ms < 90000; now_ms += 3000) {
        assert_int_equal(lease_clock_silent(world->clock, now_ms, items, 4), 0);
        assert_false(lease_clock_hear(world->clock, lease, now_ms));
        assert_true(lease_clock_renew(world->clock, lease, now_ms));
        lease_clock_check(world->clock);
    }
}

static void a_silent_lease_keeps_what_it_had_left(void **state)
{
    struct world *world = *state;
    struct lease_silent_item items[4];
    uint64_t lease = make(world, 10000);
    start_leading(world, 0);
    assert_int_equal(lease_clock_silent(world->clock, 4999, items, 4), 0);
    assert_int_equal(lease_clock_silent(world->clock, 5000, items, 4), 1);
    assert_int_equal(items[0].lease, lease);
    assert_int_equal(items[0].left_ms, 5000);
    write_down(world, items, 1);
    lease_clock_stop_leading(world->clock);
    start_leading(world, 8000);
    assert_int_equal(lease_clock_remaining(world->clock, lease, 8000), 5000);
    assert_int_equal(due(world, 8000 + 5000 + 100 + 99, &(struct lease_expire_item){0}, 1), 0);
    assert_int_equal(due(world, 8000 + 5000 + 100 + 100, &(struct lease_expire_item){0}, 1), 1);
}

static void a_silent_lease_is_checkpointed_after_each_eighth_of_its_ttl(void **state)
{
    struct world *world = *state;
    struct lease_silent_item items[4];
    make(world, 8000);
    start_leading(world, 0);
    for (uint64_t now_ms = 4000; now_ms < 8000; now_ms += 1000) {
        assert_int_equal(lease_clock_silent(world->clock, now_ms - 1, items, 4), 0);
        assert_int_equal(lease_clock_silent(world->clock, now_ms, items, 4), 1);
        assert_int_equal(items[0].left_ms, 8000 - now_ms);
    }
}

/* Whoever leads next must not go by what was written down. */
static void its_renewal_is_written_down_before_it_is_answered(void **state)
{
    struct world *world = *state;
    struct lease_silent_item items[4];
    uint64_t lease = make(world, 10000), heard[4];
    start_leading(world, 0);
    assert_int_equal(lease_clock_silent(world->clock, 6000, items, 4), 1);
    assert_true(lease_clock_hear(world->clock, lease, 6100));
    assert_true(lease_clock_hear(world->clock, lease, 6200));
    assert_int_equal(lease_clock_heard(world->clock, heard, 4), 1);
    lease_clock_not_heard(world->clock, heard, 1);
    assert_true(lease_clock_any_heard(world->clock));
    assert_int_equal(lease_clock_heard(world->clock, heard, 4), 1);
    assert_int_equal(heard[0], lease);
    assert_int_equal(lease_clock_silent(world->clock, 12000, items, 4), 0);
    follow(world, lease, 10000, 8, 6300);
    assert_false(lease_clock_hear(world->clock, lease, 6400));
    assert_true(lease_clock_renew(world->clock, lease, 6400));
    assert_int_equal(lease_clock_remaining(world->clock, lease, 6400), 10000);
}

/* However fast leaders change: some of them look soon enough. */
static void some_terms_look_early(void **state)
{
    struct world *world = *state;
    struct lease_silent_item items[4];
    int seen[3] = {0};
    make(world, 32000);
    for (uint64_t term = 1; term <= 64; term++) {
        lease_clock_start_leading(world->clock, world->rows, &world->arena, term, 100000);
        for (int i = 0; i < 3; i++)
            seen[i] +=
                lease_clock_silent(world->clock, 100000 + (uint64_t[]){1000, 4000, 16000}[i], items, 4) > 0;
        lease_clock_stop_leading(world->clock);
    }
    assert_in_range(seen[0], 1, 8);
    assert_in_range(seen[1], 8, 24);
    assert_true(seen[2] >= 32);
}

/* Of a node that is started anew each day, and of many leases that would end together. */
static void a_lease_of_a_month_ends_in_time_though_leaders_change_daily(void **state)
{
    enum { DAY_MS = 24 * 3600 * 1000, HOUR_MS = 3600 * 1000, MANY = 2000 };
    struct world *world = *state;
    struct lease_silent_item items[MANY];
    struct lease_expire_item over[MANY];
    size_t count, ended = 0;
    uint64_t day = 0;
    for (int i = 0; i < MANY; i++) make(world, 30 * (uint64_t)DAY_MS);
    for (; ended < MANY && day < 100; day++) {
        uint64_t now_ms = day * DAY_MS;
        lease_clock_start_leading(world->clock, world->rows, &world->arena, day + 1, now_ms);
        for (int hour = 0; hour < 24; hour++, now_ms += HOUR_MS) {
            while ((count = lease_clock_silent(world->clock, now_ms, items, MANY)))
                write_down(world, items, count);
            ended += due(world, now_ms, over, MANY);
        }
        lease_clock_stop_leading(world->clock);
        lease_clock_free_forgotten(world->clock, SIZE_MAX);
    }
    assert_in_range(day, 31, 36);
}

/* What the leader before told of reaches farther back than this machine runs. */
static void what_is_silent_since_before_the_machine_began_is_seen(void **state)
{
    struct world *world = *state;
    struct lease_silent_item items[4];
    uint64_t lease = make(world, 32000);
    size_t seen = 0;
    for (uint64_t term = 1; term <= 64; term++) {
        lease_clock_start_leading(world->clock, world->rows, &world->arena, term, 1000);
        lease_clock_set_last_contact(world->clock, lease, 1000 - 16000, 1000);
        seen += lease_clock_silent(world->clock, 1000 + 8000, items, 4);
        lease_clock_stop_leading(world->clock);
    }
    assert_int_equal(seen, 64);
}

/* --- step 8 --- */

static void a_leader_with_a_backlog_promises_only_what_its_followers_know(void **state)
{
    struct world *world = *state;
    start_leading(world, 0);
    lease_clock_set_backlog(world->clock, 4000);
    follow(world, 7, 10000, 1, 5000);
    assert_int_equal(lease_clock_remaining(world->clock, 7, 5000), 9000);
    assert_int_equal(lease_clock_next_ms(world->clock), 5000 + 10000 + 100 + 100);
    assert_true(lease_clock_renew(world->clock, 7, 4500));
    assert_int_equal(lease_clock_remaining(world->clock, 7, 5000), 9500);
}

static void a_known_last_contact_shortens_a_lease_and_never_extends_it(void **state)
{
    struct world *world = *state;
    struct lease_silent_item items[4];
    uint64_t lease = make(world, 10000);
    start_leading(world, 1000);
    lease_clock_set_last_contact(world->clock, lease, 5000, 1000);
    assert_int_equal(lease_clock_remaining(world->clock, lease, 1000), 10000);
    lease_clock_set_last_contact(world->clock, lease, -3000, 1000);
    assert_int_equal(lease_clock_remaining(world->clock, lease, 1000), 6000);
    assert_int_equal(lease_clock_next_ms(world->clock), 7000 + 100 + 100);
    assert_int_equal(lease_clock_silent(world->clock, 2000, items, 4), 1);
    lease_clock_set_last_contact(world->clock, lease, -9000, 1000);
    assert_int_equal(lease_clock_remaining(world->clock, lease, 1000), 0);
    assert_int_equal(lease_clock_next_ms(world->clock), 1000 + 5 * 100);
}

/* --- reported times --- */

/* Returns a lease that a new leader has inherited at the time 8000, with a checkpoint of 5000 ms. */
static uint64_t inherit_checkpoint(struct world *world)
{
    uint64_t lease = make(world, 10000);
    write_down(world, &(struct lease_silent_item){lease, 1, 5000}, 1);
    start_leading(world, 8000);
    return lease;
}

static void a_renewal_of_an_inherited_checkpoint_is_logged(void **state)
{
    struct world *world = *state;
    assert_true(lease_clock_hear(world->clock, inherit_checkpoint(world), 8100));
}

static void a_read_does_not_report_a_renewal_that_waits_for_its_entry(void **state)
{
    struct world *world = *state;
    uint64_t lease = make(world, 10000);
    start_leading(world, 0);
    assert_int_equal(lease_clock_silent(world->clock, 6000, &(struct lease_silent_item){0}, 1), 1);
    assert_true(lease_clock_hear(world->clock, lease, 6000));
    assert_int_equal(lease_clock_remaining(world->clock, lease, 6000), 4000);
}

static void a_read_does_not_outlast_an_inherited_checkpoint(void **state)
{
    struct world *world = *state;
    uint64_t lease = inherit_checkpoint(world);
    lease_clock_hear(world->clock, lease, 9000);
    assert_int_equal(lease_clock_remaining(world->clock, lease, 9000), 4000);
    follow(world, lease, 10000, 3, 9100);
    assert_int_equal(lease_clock_remaining(world->clock, lease, 9100), 10000);
}

static void a_report_without_a_round_counts_from_the_last_confirmation(void **state)
{
    struct world *world = *state;
    uint64_t lease = make(world, 10000), other = make(world, 10000);
    start_leading(world, 4000);
    lease_clock_confirm(world->clock, 1000);
    assert_int_equal(lease_clock_remaining_unconfirmed(world->clock, lease, 4000), 7000);
    assert_true(lease_clock_renew(world->clock, other, 5000));
    assert_int_equal(lease_clock_remaining_unconfirmed(world->clock, lease, 5000), 9000);
}

static void a_ttl_that_counts_from_the_response_ends_by_the_deadline(void **state)
{
    struct world *world = *state;
    make(world, 6000);
    start_leading(world, 0);
    for (uint64_t delay_ms = 0; delay_ms < 6000; delay_ms++)
        assert_true(delay_ms + lease_ttl_at_response(6000, delay_ms, 100) <=
                    lease_clock_next_ms(world->clock));
    assert_int_equal(lease_ttl_at_response(6000, 160, 100), 6000);
    assert_int_equal(lease_ttl_at_response(6000, 7000, 100), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(taking_office_gives_everybody_a_full_ttl),
        TEST(a_storm_is_spread_but_never_early),
        TEST(a_renewal_counts_from_its_arrival),
        TEST(an_expiring_lease_is_not_renewed),
        TEST(due_hands_out_at_most_what_is_asked),
        TEST(a_touch_voids_an_expiry),
        TEST(what_was_not_proposed_is_due_again),
        TEST(a_gap_moves_every_deadline),
        TEST(gaps_do_not_add_up),
        TEST(losing_office_forgets_everything),
        TEST(renewals_in_rhythm_are_never_written_down),
        TEST(a_silent_lease_keeps_what_it_had_left),
        TEST(a_silent_lease_is_checkpointed_after_each_eighth_of_its_ttl),
        TEST(its_renewal_is_written_down_before_it_is_answered),
        TEST(some_terms_look_early),
        TEST(a_lease_of_a_month_ends_in_time_though_leaders_change_daily),
        TEST(what_is_silent_since_before_the_machine_began_is_seen),
        TEST(a_leader_with_a_backlog_promises_only_what_its_followers_know),
        TEST(a_known_last_contact_shortens_a_lease_and_never_extends_it),
        TEST(a_renewal_of_an_inherited_checkpoint_is_logged),
        TEST(a_read_does_not_report_a_renewal_that_waits_for_its_entry),
        TEST(a_read_does_not_outlast_an_inherited_checkpoint),
        TEST(a_report_without_a_round_counts_from_the_last_confirmation),
        TEST(a_ttl_that_counts_from_the_response_ends_by_the_deadline),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
