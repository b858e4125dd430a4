// links: lib support
/* Step 10 of lib/coord/lease/README.md, and a new leader's loading of leases in slices. */
#include "coord/lease/lease_clock.h"
#include "coord/lease/lease_dormant.h"
#include "coord/lease/lease_extend.h"
#include "coord/primitive/kv/kv_import.h"
#include "tests/support/rows_memory.h"
#include "tests/support/small_slices.h"
#include "tests/unit/cmocka_all.h"

enum {
    HEARTBEAT_MS = 100,
    TTL_MS = 1000000,
    MARGIN_MS = TTL_MS / 100 + HEARTBEAT_MS,
    IDLE_MS = 5 * HEARTBEAT_MS,
    SLICE_LEASES = 4,
    MANY = 100
};

static struct rows *rows;
static struct arena arena;
static struct lease_clock *leases;
static uint64_t index_now, term, now_ms;
static struct lease_dormant_item proposed[MANY];

/* --- the leader's steps --- */

static struct apply *entry(void)
{
    static struct apply apply;
    apply_begin(&apply, rows, &arena, ++index_now, term, 0);
    return &apply;
}

static void follow(const struct apply *apply)
{
    if (lease_clock_is_leading(leases)) lease_clock_follow(leases, apply->lease_changes.first, now_ms);
    lease_clock_check(leases);
    lease_check(rows, &arena);
}

static uint64_t create_as(enum lease_kind kind, uint64_t ttl_ms)
{
    struct apply *apply = entry();
    uint64_t lease = lease_start(apply, kind, ttl_ms, SLICE(""), SLICE(""));
    follow(apply);
    return lease;
}

static uint64_t create(void)
{
    return create_as(LEASE_NAMED, TTL_MS);
}

static void touch(uint64_t lease)
{
    struct apply *apply = entry();
    lease_touch(apply, lease);
    follow(apply);
}

static size_t propose(void)
{
    return lease_clock_idle(leases, now_ms, proposed, MANY);
}

static void commit(size_t count)
{
    struct apply *apply = entry();
    lease_dormant_apply(
        apply, &(struct lease_dormant_args){term, lease_clock_time_ms(leases, now_ms), {proposed, count}});
    for (size_t i = 0; i < count; i++)
        if (lease_is_dormant(rows, proposed[i].lease)) lease_clock_follow_dormant(leases, &proposed[i]);
    follow(apply);
}

/* The lease has TTL_MS - IDLE_MS left. */
static uint64_t create_dormant(void)
{
    uint64_t lease = create();
    now_ms += IDLE_MS;
    commit(propose());
    assert_true(lease_is_dormant(rows, lease));
    return lease;
}

/* The new leader's clock shows at_ms. */
static void elect(uint64_t at_ms, size_t capacity, bool dormancy)
{
    lease_clock_stop_leading(leases);
    now_ms = at_ms;
    lease_clock_start_leading(leases, rows, &arena, ++term, now_ms);
    lease_clock_set_capacity(leases, capacity, dormancy);
}

static uint64_t remaining(uint64_t lease)
{
    return lease_clock_remaining(leases, lease, now_ms);
}

/* Runs until nothing more is due at now_ms. Returns how many leases have expired. */
static size_t expire(size_t most_in_memory)
{
    struct lease_expire_item item;
    size_t count = 0;
    for (bool busy = true; busy;) {
        busy = lease_clock_load_due(leases, now_ms);
        busy |= lease_clock_load(leases, now_ms);
        assert_true(lease_clock_count(leases) <= most_in_memory);
        if (!lease_clock_due(leases, now_ms, &item, 1)) continue;
        struct apply *apply = entry();
        lease_end(apply, item.lease, END_EXPIRED);
        follow(apply);
        count++;
        busy = true;
    }
    return count;
}

static int set_up(void **state)
{
    (void)state;
    thresholds.resident_leases = 0;
    thresholds.loaded_leases = SLICE_LEASES;
    index_now = 0;
    rows = rows_memory_begun();
    leases = lease_clock_new(HEARTBEAT_MS);
    elect(5000, SIZE_MAX, true);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    thresholds = thresholds_released();
    lease_clock_free(leases);
    rows_memory_free(rows);
    arena_free(&arena);
    return 0;
}

/* --- tests --- */

static void a_dormant_lease_takes_no_memory_and_ends_on_time(void **state)
{
    (void)state;
    uint64_t deadline_ms = now_ms + TTL_MS + MARGIN_MS, lease = create_dormant();
    assert_int_equal(lease_clock_state(leases, lease), LEASE_ALIVE);
    assert_int_equal(remaining(lease), TTL_MS - IDLE_MS);
    assert_true(lease_clock_announce(leases, lease, now_ms));
    assert_int_equal(expire(0), 0);
    assert_int_equal(lease_clock_total(leases), 1);
    now_ms = deadline_ms - 1;
    assert_int_equal(expire(1), 0);
    now_ms++;
    assert_int_equal(expire(1), 1);
    assert_int_equal(lease_clock_total(leases), 0);
    assert_int_equal(lease_clock_state(leases, lease), LEASE_GONE);
}

static void a_new_leader_continues_the_lease_time(void **state)
{
    (void)state;
    uint64_t lease = create_dormant();
    now_ms += 7000;
    commit(0);
    uint64_t promised_ms = remaining(lease);
    elect(900000, SIZE_MAX, true);
    assert_int_equal(promised_ms, TTL_MS - IDLE_MS - 7000);
    assert_int_equal(remaining(lease), promised_ms);
    assert_int_equal(lease_clock_count(leases), 0);
}

static void a_lease_whose_ttl_ran_out_before_the_machine_started_ends_on_time(void **state)
{
    (void)state;
    create_dormant();
    now_ms += TTL_MS - IDLE_MS + 9000;
    commit(0);
    elect(10, SIZE_MAX, true);
    now_ms += MARGIN_MS - 9000 - 1;
    assert_int_equal(expire(1), 0);
    now_ms++;
    assert_int_equal(expire(1), 1);
}

static void a_renewal_is_logged_from_the_proposal_on(void **state)
{
    (void)state;
    uint64_t lease = create();
    now_ms += IDLE_MS;
    assert_int_equal(propose(), 1);
    assert_true(lease_clock_hear(leases, lease, now_ms));
    commit(1);
    assert_int_equal(remaining(lease), TTL_MS - IDLE_MS);
    touch(lease);
    assert_int_equal(remaining(lease), TTL_MS);
}

static void the_renewal_of_a_dormant_lease_is_logged_once(void **state)
{
    (void)state;
    uint64_t lease = create_dormant();
    assert_true(lease_clock_hear(leases, lease, now_ms));
    assert_int_equal(remaining(lease), TTL_MS - IDLE_MS);
    touch(lease);
    assert_false(lease_is_dormant(rows, lease));
    for (int i = 0; i < 3; i++) {
        now_ms += TTL_MS / 3;
        assert_int_equal(propose(), 0);
        assert_false(lease_clock_hear(leases, lease, now_ms));
        assert_true(lease_clock_renew(leases, lease, now_ms));
    }
}

static void an_entry_of_an_earlier_generation_or_term_has_no_effect(void **state)
{
    (void)state;
    uint64_t lease = create();
    now_ms += IDLE_MS;
    assert_int_equal(propose(), 1);
    lease_dormant_apply(entry(), &(struct lease_dormant_args){term - 1, 77777, {proposed, 1}});
    assert_int_equal(lease_stored_time_ms(rows), 1);
    assert_false(lease_is_dormant(rows, lease));
    touch(lease);
    commit(1);
    assert_false(lease_is_dormant(rows, lease));
}

static void a_restore_gives_a_dormant_lease_its_full_ttl(void **state)
{
    (void)state;
    uint64_t lease = create_dormant();
    now_ms += TTL_MS / 2;
    commit(0);
    lease_reset_all(entry());
    elect(3000, SIZE_MAX, true);
    assert_int_equal(remaining(lease), TTL_MS);
    now_ms += TTL_MS / 2 + MARGIN_MS;
    assert_int_equal(expire(1), 0);
    commit(propose());
    assert_int_equal(lease_clock_count(leases), 0);
    now_ms = 3000 + TTL_MS + MARGIN_MS - 1;
    assert_int_equal(expire(1), 0);
    now_ms++;
    assert_int_equal(expire(1), 1);
}

static void only_long_leases_of_a_crowded_leader_become_dormant(void **state)
{
    (void)state;
    thresholds.resident_leases = 1;
    uint64_t first = create();
    uint64_t second = create_as(LEASE_NAMED, LEASE_KEYS_TTL_MAX_MS);
    for (int i = 0; i < 5; i++) create_as(LEASE_NAMED, thresholds.short_lease_ms);
    create_as(LEASE_MEMBER, TTL_MS);
    create_as(LEASE_SESSION, TTL_MS);
    assert_true(lease_clock_renew(leases, create(), now_ms));
    uint64_t session = create_as(LEASE_ZNODES, TTL_MS);
    now_ms += IDLE_MS;
    commit(propose());
    assert_int_equal(lease_dormant_count(rows), 2);
    assert_true(!lease_is_dormant(rows, first) && lease_is_dormant(rows, second) &&
                lease_is_dormant(rows, session));
}

static void a_renewal_after_the_checkpoint_of_a_stop_is_logged(void **state)
{
    (void)state;
    struct lease_silent_item items[MANY];
    size_t count = 0;
    thresholds.resident_leases = MANY;
    uint64_t idle = create(), regular = create();
    create_as(LEASE_NAMED, thresholds.short_lease_ms);
    now_ms += 3000;
    assert_true(lease_clock_renew(leases, regular, now_ms));
    now_ms += 2000;
    for (size_t place = 0; place != SIZE_MAX;)
        count += lease_clock_long(leases, now_ms, 1, &place, items + count, 1);
    assert_int_equal(count, 1);
    assert_true(items[0].lease == idle && items[0].left_ms == TTL_MS - 5000);
    assert_true(lease_clock_hear(leases, idle, now_ms));
    assert_false(lease_clock_hear(leases, regular, now_ms));
}

/* --- step 11 --- */

static void crash(uint64_t at_ms)
{
    elect(at_ms, SIZE_MAX, true);
    while (lease_clock_load(leases, now_ms)) continue;
}

/* Does what a leader does from time to time. Returns how many leases it has checkpointed. */
static size_t record_ages(void)
{
    struct lease_silent_item items[MANY];
    size_t count = 0;
    for (size_t place = 0; place != SIZE_MAX;)
        count += lease_clock_long(leases, now_ms, 1, &place, items + count, MANY - count);
    operation_lease_silent->apply(
        entry(), &(struct lease_silent_args){term, {items, count}, lease_clock_time_ms(leases, now_ms)});
    commit(0);
    return count;
}

static void one_checkpoint_lets_a_lease_age_under_every_leader(void **state)
{
    (void)state;
    thresholds.resident_leases = MANY;
    uint64_t lease = create();
    for (uint64_t crashes = 1; crashes <= 5; crashes++) {
        now_ms += 3000;
        assert_int_equal(record_ages(), crashes == 1);
        crash(crashes);
        assert_int_equal(remaining(lease), TTL_MS - crashes * 3000);
    }
    assert_true(lease_clock_needs_time(leases));
    assert_true(lease_clock_hear(leases, lease, now_ms));
    touch(lease);
    assert_false(lease_clock_needs_time(leases));
    assert_false(lease_clock_hear(leases, lease, now_ms));
    crash(now_ms + 1000);
    assert_int_equal(remaining(lease), TTL_MS);
}

/* The TTL runs out before the new leader's machine has started. */
static void the_margin_of_an_aging_lease_passes_once(void **state)
{
    (void)state;
    thresholds.resident_leases = MANY;
    uint64_t lease = create();
    now_ms += 1000;
    record_ages();
    now_ms += TTL_MS - 1000 + MARGIN_MS - 700;
    commit(0);
    crash(10);
    lease_clock_set_last_contact(leases, lease, -2 * (int64_t)TTL_MS, now_ms);
    assert_int_equal(remaining(lease), 0);
    assert_int_equal(lease_clock_next_ms(leases), now_ms + 700);
    lease_clock_check(leases);
}

static void a_restore_gives_an_aging_lease_its_full_ttl(void **state)
{
    (void)state;
    thresholds.resident_leases = MANY;
    uint64_t lease = create();
    now_ms += 3000;
    record_ages();
    now_ms += 3000;
    record_ages();
    lease_reset_all(entry());
    crash(10);
    assert_int_equal(remaining(lease), TTL_MS);
}

static void an_aging_lease_becomes_dormant_only_once_it_is_silent(void **state)
{
    (void)state;
    struct lease_silent_item item;
    thresholds.resident_leases = MANY;
    uint64_t lease = create();
    touch(lease);
    now_ms += 3000;
    record_ages();
    thresholds.resident_leases = 0;
    crash(now_ms);
    assert_int_equal(lease_clock_silent(leases, now_ms += IDLE_MS, &item, 1) + propose(), 0);
    now_ms += TTL_MS / 2 - 3000 - IDLE_MS;
    assert_int_equal(lease_clock_silent(leases, now_ms, &item, 1), 1);
    assert_int_equal(propose(), 1);
}

static void renewals_cannot_fill_the_memory_with_long_leases(void **state)
{
    (void)state;
    uint64_t all[MANY];
    elect(now_ms, 10, true);
    for (size_t i = 0; i < MANY; i++) all[i] = create_dormant();
    for (size_t i = 0; i < MANY; i++) {
        assert_true(lease_clock_hear(leases, all[i], now_ms));
        touch(all[i]);
        assert_true(lease_clock_renew(leases, all[i], now_ms));
        now_ms += IDLE_MS;
        commit(propose());
        assert_true(lease_clock_count(leases) <= 5);
    }
}

static void a_list_has_all_leases_in_order(void **state)
{
    (void)state;
    uint64_t all[6], last = 0;
    struct lease_row row;
    for (size_t i = 0; i < 6; i++) all[i] = i % 3 ? create_dormant() : create_as(LEASE_NAMED, 60000);
    for (size_t i = 0; i < 6; last = all[i++])
        assert_true(lease_next(rows, &arena, last, &row) && row.id == all[i]);
    assert_false(lease_next(rows, &arena, last, &row));
    assert_false(lease_next(rows, &arena, LEASE_ID_END, &row));
}

/* The IDs of these leases use all 64 bits. */
static void leases_work_after_an_import_of_the_highest_revision(void **state)
{
    index_now = KV_IMPORT_REVISION_MAX;
    a_list_has_all_leases_in_order(state);
    touch(create_dormant());
    elect(now_ms, SIZE_MAX, true);
    now_ms += TTL_MS + MARGIN_MS;
    assert_int_equal(expire(MANY), 7);
}

static void extending_a_dormant_lease_wakes_it(void **state)
{
    (void)state;
    uint64_t lease = create_dormant();
    struct apply *apply = entry();
    lease_extend(apply, lease, 2 * (uint64_t)TTL_MS);
    follow(apply);
    assert_int_equal(lease_dormant_count(rows), 0);
    assert_int_equal(remaining(lease), 2 * TTL_MS);
}

static void leases_that_expire_together_are_loaded_in_slices(void **state)
{
    (void)state;
    for (size_t i = 0; i < MANY; i++) create();
    now_ms += IDLE_MS;
    commit(propose());
    now_ms += TTL_MS + MARGIN_MS;
    assert_int_equal(expire(4 * (size_t)SLICE_LEASES), MANY);
}

static void pause_for(uint64_t gap_ms)
{
    now_ms += gap_ms;
    lease_clock_gap(leases, gap_ms, now_ms);
}

/* The pause is longer than the TTL, so the first leases would be overdue, and the last one ends before another pause would. */
static void a_long_pause_delays_the_dormant_leases_and_no_later_one(void **state)
{
    (void)state;
    uint64_t gap_ms = 3 * (uint64_t)TTL_MS, deadline_ms = now_ms + TTL_MS + MARGIN_MS + gap_ms - HEARTBEAT_MS;
    for (size_t i = 0; i < MANY; i++) create();
    now_ms += IDLE_MS;
    commit(propose());
    pause_for(gap_ms);
    assert_int_equal(expire(0), 0);
    uint64_t later_ms = now_ms + TTL_MS + MARGIN_MS;
    create_dormant();
    now_ms = deadline_ms - 1;
    assert_int_equal(expire(MANY), 0);
    now_ms++;
    assert_int_equal(expire(MANY), MANY);
    now_ms = later_ms - 1;
    assert_int_equal(expire(1), 0);
    now_ms++;
    assert_int_equal(expire(1), 1);
}

/* Another leader may have continued the lease time during the pause. */
static void a_report_without_a_round_counts_the_pause(void **state)
{
    (void)state;
    uint64_t lease = create_dormant(), before_ms = now_ms;
    lease_clock_confirm(leases, now_ms);
    pause_for(5000);
    assert_true(lease_clock_remaining_unconfirmed(leases, lease, now_ms) <= TTL_MS - IDLE_MS - 5000);
    assert_true(lease_clock_time_ms(leases, before_ms) <= lease_stored_time_ms(rows));
    lease_clock_confirm(leases, now_ms);
    assert_int_equal(lease_clock_remaining_unconfirmed(leases, lease, now_ms),
                     TTL_MS - IDLE_MS - HEARTBEAT_MS);
}

static void a_leader_frees_its_earlier_term_before_it_loads_the_leases_again(void **state)
{
    (void)state;
    for (size_t i = 0; i < MANY; i++) create();
    elect(70000, SIZE_MAX, false);
    while (!lease_clock_count(leases)) assert_true(lease_clock_load(leases, now_ms));
    assert_true(lease_clock_free_forgotten(leases, 0));
}

static void a_lease_that_is_loaded_late_counts_from_the_start_of_the_term(void **state)
{
    (void)state;
    uint64_t last = 0;
    for (size_t i = 0; i < MANY; i++) last = create();
    lease_clock_stop_leading(leases);
    lease_clock_free_forgotten(leases, SIZE_MAX);
    elect(70000, SIZE_MAX, false);
    assert_int_equal(lease_clock_count(leases), SLICE_LEASES);
    now_ms += 1000;
    assert_int_equal(remaining(last), TTL_MS - 1000);
    assert_true(lease_clock_renew(leases, last, now_ms));
    assert_false(lease_clock_is_loaded(leases));
    lease_clock_gap(leases, 300, now_ms);
    now_ms = 70000 + TTL_MS + MARGIN_MS + 300 - 1;
    assert_int_equal(expire(MANY), 0);
    assert_true(lease_clock_is_loaded(leases));
    now_ms++;
    size_t count = 0;
    for (int turn = 0; turn < MANY; turn++) count += expire(MANY);
    assert_int_equal(count, MANY - 1);
}

/* A cluster below level 10 has more leases than fit into its memory. */
static void a_leader_without_dormancy_stays_within_its_capacity(void **state)
{
    (void)state;
    for (size_t i = 0; i < MANY; i++) create();
    create_as(LEASE_NAMED, 1000);
    elect(70000, 10, false);
    assert_int_equal(expire(6), 0);
    assert_false(lease_clock_is_loaded(leases));
    now_ms += 1110;
    assert_int_equal(expire(6), 1);
    now_ms = 70000 + TTL_MS + MARGIN_MS - 1;
    assert_int_equal(expire(10), 0);
    now_ms++;
    assert_int_equal(expire(10), MANY);
}

static void the_leases_of_an_older_level_become_dormant(void **state)
{
    (void)state;
    for (size_t i = 0; i < MANY; i++) create();
    elect(70000, 10, false);
    expire(5);
    lease_clock_set_capacity(leases, 10, true);
    for (int turn = 0; turn < MANY; turn++) {
        lease_clock_load(leases, now_ms);
        commit(propose());
    }
    assert_int_equal(lease_dormant_count(rows), MANY);
    assert_true(lease_clock_is_loaded(leases));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_dormant_lease_takes_no_memory_and_ends_on_time),
        TEST(a_new_leader_continues_the_lease_time),
        TEST(a_lease_whose_ttl_ran_out_before_the_machine_started_ends_on_time),
        TEST(a_renewal_is_logged_from_the_proposal_on),
        TEST(the_renewal_of_a_dormant_lease_is_logged_once),
        TEST(an_entry_of_an_earlier_generation_or_term_has_no_effect),
        TEST(a_restore_gives_a_dormant_lease_its_full_ttl),
        TEST(only_long_leases_of_a_crowded_leader_become_dormant),
        TEST(a_renewal_after_the_checkpoint_of_a_stop_is_logged),
        TEST(renewals_cannot_fill_the_memory_with_long_leases),
        TEST(one_checkpoint_lets_a_lease_age_under_every_leader),
        TEST(the_margin_of_an_aging_lease_passes_once),
        TEST(a_restore_gives_an_aging_lease_its_full_ttl),
        TEST(an_aging_lease_becomes_dormant_only_once_it_is_silent),
        TEST(a_list_has_all_leases_in_order),
        TEST(leases_work_after_an_import_of_the_highest_revision),
        TEST(extending_a_dormant_lease_wakes_it),
        TEST(leases_that_expire_together_are_loaded_in_slices),
        TEST(a_long_pause_delays_the_dormant_leases_and_no_later_one),
        TEST(a_report_without_a_round_counts_the_pause),
        TEST(a_leader_frees_its_earlier_term_before_it_loads_the_leases_again),
        TEST(a_lease_that_is_loaded_late_counts_from_the_start_of_the_term),
        TEST(a_leader_without_dormancy_stays_within_its_capacity),
        TEST(the_leases_of_an_older_level_become_dormant),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
