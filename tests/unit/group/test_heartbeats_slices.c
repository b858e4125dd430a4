// links: api lib support
/* No call of the leader's heartbeat record does work for every member, and no member becomes suspect early. */
#include "coord/primitive/group/rows/heartbeats_bytes.h"
#include "coord/primitive/group/transitions/heartbeats_deadline.h"
#include "coord/primitive/group/transitions/heartbeats_report.h"
#include "tests/unit/group/heartbeats_test.h"

enum { MANY = 1500, BATCH = 100, SUSPECT_MS = 10500 /* with the default TTL of 15 s */ };

static void join_many(struct leader *leader)
{
    for (int first = 0; first < MANY; first += BATCH) {
        struct buffer json = {0};
        for (int i = first; i < first + BATCH; i++)
            buffer_printf(&json, "%s{\"op\":\"group.join\",\"group\":\"g%d\",\"id\":\"m%d\"}",
                          i == first ? "{\"then\":[" : ",", i % 7, i);
        buffer_printf(&json, "]}%c", 0);
        assert_int_equal(command(leader, "txn", (const char *)json.data), OUTCOME_OK);
        buffer_free(&json);
    }
}

static uint64_t lease_of(const struct leader *leader, const char *id)
{
    return heartbeats_status(leader->heartbeats, SLICE("web"), slice_text(id))->lease;
}

/* Asserts that exactly one member becomes due, after that time. */
static void expect_suspicion(struct leader *leader, const char *id, uint64_t after_ms)
{
    leader->now_ms += after_ms - 1;
    assert_int_equal(due(leader), 0);
    leader->now_ms++;
    assert_int_equal(due(leader), 1);
    assert_true(is_due(leader, id, OBSERVED_SILENT));
    observe(leader, TERM);
}

/* A stall postpones all deadlines, so that every timer fires early. */
static void early_timers_are_set_again_in_slices(void **state)
{
    struct leader *leader = *state;
    join_many(leader);
    leader->now_ms += SUSPECT_MS;
    heartbeats_gap(leader->heartbeats, 1000, leader->now_ms);
    heartbeats_clock(leader->heartbeats, leader->now_ms, wall_ms(leader));
    assert_true(heartbeats_next_ms(leader->heartbeats) <= leader->now_ms);
    assert_int_equal(heartbeats_due(leader->heartbeats, leader->now_ms, leader->items, ITEMS_MAX), 0);
    assert_int_equal(heartbeats_next_ms(leader->heartbeats), leader->now_ms + 1000);
    leader->now_ms += 1000;
    assert_int_equal(due(leader), ITEMS_MAX);
}

static void one_search_for_silent_members_leaves_early_timers(void **state)
{
    struct leader *leader = *state;
    join_many(leader);
    leader->now_ms += SUSPECT_MS;
    heartbeats_gap(leader->heartbeats, 1000, leader->now_ms);
    assert_int_equal(heartbeats_due(leader->heartbeats, leader->now_ms, leader->items, ITEMS_MAX), 0);
    assert_int_equal(heartbeats_next_ms(leader->heartbeats), leader->now_ms);
}

static void forgotten_members_are_freed_in_slices_while_the_node_leads_again(void **state)
{
    struct leader *leader = *state;
    join_many(leader);
    size_t bytes = heartbeats_bytes(leader->heartbeats);
    heartbeats_stop_leading(leader->heartbeats);
    lease_clock_stop_leading(leader->leases);
    assert_false(heartbeats_free_forgotten(leader->heartbeats, MANY - 1));
    start_leading(leader);
    assert_true(heartbeats_free_forgotten(leader->heartbeats, 1));
    assert_int_equal(heartbeats_count(leader->heartbeats), MANY);
    assert_int_equal(heartbeats_bytes(leader->heartbeats), bytes);
}

static void each_member_keeps_the_longest_timeout_since_its_own_heartbeat(void **state)
{
    struct leader *leader = *state;
    settle(leader, ",\"suspect\":\"9s\"");
    join(leader, "a", "");
    uint64_t b = join(leader, "b", ""), c = join(leader, "c", "");
    settle(leader, ",\"suspect\":\"6s\"");
    heartbeat(leader, "b", b, "");
    settle(leader, ",\"suspect\":\"3s\"");
    settle(leader, ",\"suspect\":\"3s\",\"rise\":5");
    heartbeat(leader, "c", c, "");
    expect_suspicion(leader, "c", 3000);
    expect_suspicion(leader, "b", 3000);
    expect_suspicion(leader, "a", 3000);
}

static void a_member_keeps_its_fixed_timeout_when_the_group_changes_to_phi(void **state)
{
    struct leader *leader = *state;
    uint64_t token = join(leader, "a", "");
    for (int i = 0; i < 20; i++) {
        leader->now_ms += 1000;
        heartbeat(leader, "a", token, "");
    }
    settle(leader, ",\"detector\":\"phi\",\"phi\":80");
    settle(leader, ",\"detector\":\"phi\",\"phi\":40");
    settle(leader, ",\"detector\":\"phi\",\"phi\":20");
    expect_suspicion(leader, "a", SUSPECT_MS);
}

static void a_loaded_member_is_silent_since_the_last_contact_of_its_lease(void **state)
{
    struct leader *leader = *state;
    join(leader, "a", "");
    join(leader, "b", "");
    uint64_t lease = lease_of(leader, "a");
    heartbeats_stop_leading(leader->heartbeats);
    lease_clock_set_last_contact(leader->leases, lease, (int64_t)leader->now_ms - 4000, leader->now_ms);
    heartbeats_start_leading(leader->heartbeats);
    load(leader);
    expect_suspicion(leader, "a", SUSPECT_MS - 4000);
    expect_suspicion(leader, "b", 4000);
}

static void reports_count_toward_the_memory_of_a_member(void **state)
{
    struct leader *leader = *state;
    settle(leader, ",\"eject\":50");
    uint64_t token = join(leader, "a", "");
    size_t joined = heartbeats_bytes(leader->heartbeats);
    heartbeat(leader, "a", token, ",\"metrics\":{\"name\":\"a value of more than 32 bytes\"}");
    size_t with_metrics = heartbeats_bytes(leader->heartbeats);
    assert_true(with_metrics > joined + 32);
    heartbeats_report(leader->heartbeats, SLICE("web"), SLICE("a"), SLICE("caller"), 1, 0, leader->now_ms);
    assert_true(heartbeats_bytes(leader->heartbeats) > with_metrics);
    command(leader, "group.leave", "{\"group\":\"web\",\"id\":\"a\",\"force\":true}");
    assert_int_equal(heartbeats_bytes(leader->heartbeats), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        LEADER_TEST(early_timers_are_set_again_in_slices),
        LEADER_TEST(one_search_for_silent_members_leaves_early_timers),
        LEADER_TEST(forgotten_members_are_freed_in_slices_while_the_node_leads_again),
        LEADER_TEST(each_member_keeps_the_longest_timeout_since_its_own_heartbeat),
        LEADER_TEST(a_member_keeps_its_fixed_timeout_when_the_group_changes_to_phi),
        LEADER_TEST(a_loaded_member_is_silent_since_the_last_contact_of_its_lease),
        LEADER_TEST(reports_count_toward_the_memory_of_a_member),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
