// links: api lib support
/* The leader's memory of heartbeats: reports of calls, member lists, taking and losing leadership. The
 * group's ttl is 15 s unless a test sets another: silence for 10.5 s makes suspect. */
#include "coord/primitive/group/transitions/heartbeats_deadline.h"
#include "tests/unit/group/heartbeats_test.h"

enum { SUSPECT_MS = 10500 };

/* --- reports of calls --- */

static void report(struct leader *leader, const char *reporter, unsigned ok, unsigned failed)
{
    char json[200];
    snprintf(json, sizeof json,
             "{\"group\":\"web\",\"reporter\":\"%s\",\"results\":[{\"id\":\"a\",\"ok\":%u,\"failed\":%u}]}",
             reporter, ok, failed);
    assert_int_equal(question(leader, "group.report", json, false), OUTCOME_OK);
}

static void many_reports_of_failures_eject(void **state)
{
    struct leader *leader = *state;
    settle(leader, ",\"eject\":50,\"eject_requests\":20,\"eject_reporters\":2,\"eject_max\":100");
    join(leader, "a", "");
    report(leader, "x", 0, 15);
    assert_int_equal(due(leader), 0);
    report(leader, "y", 5, 4); /* enough calls, but y sees it well enough */
    assert_int_equal(due(leader), 0);
    report(leader, "y", 0, 1);
    assert_int_equal(due(leader), 1);
    assert_true(is_due(leader, "a", OBSERVED_BAD));
    observe(leader, TERM);
    assert_int_equal(heartbeats_status(leader->heartbeats, SLICE("web"), SLICE("a"))->standing, STANDING_UP);
    assert_int_equal(due(leader), 0);
}

static void one_reporter_ejects_nobody(void **state)
{
    struct leader *leader = *state;
    settle(leader, ",\"eject\":50,\"eject_requests\":20,\"eject_reporters\":2");
    join(leader, "a", "");
    for (int i = 0; i < 10; i++) report(leader, "x", 0, 100);
    report(leader, "y", 100, 0);
    assert_int_equal(due(leader), 0);
}

/* What counted by the settings of before is not counted again. */
static void one_reporter_ejects_nobody_by_new_settings(void **state)
{
    struct leader *leader = *state;
    settle(leader, ",\"eject\":30,\"eject_requests\":20,\"eject_reporters\":2");
    join(leader, "a", "");
    report(leader, "x", 60, 40);
    settle(leader, ",\"eject\":50,\"eject_requests\":20,\"eject_reporters\":2");
    report(leader, "x", 0, 100);
    assert_int_equal(due(leader), 0);
    report(leader, "y", 0, 1);
    assert_int_equal(due(leader), 1);
}

static void few_calls_or_few_failures_eject_nobody(void **state)
{
    struct leader *leader = *state;
    settle(leader, ",\"eject\":50,\"eject_requests\":20,\"eject_reporters\":2");
    join(leader, "a", "");
    report(leader, "x", 0, 9);
    report(leader, "y", 0, 10);
    assert_int_equal(due(leader), 0);
    report(leader, "z", 100, 0);
    assert_int_equal(due(leader), 0);
}

static void reports_of_long_ago_do_not_count(void **state)
{
    struct leader *leader = *state;
    settle(leader, ",\"eject\":50,\"eject_requests\":20,\"eject_reporters\":2");
    uint64_t token = join(leader, "a", "");
    report(leader, "x", 0, 100);
    leader->now_ms += 10000;
    heartbeat(leader, "a", token, "");
    report(leader, "y", 0, 100);
    assert_int_equal(due(leader), 0);
    leader->now_ms += 9999;
    heartbeat(leader, "a", token, "");
    report(leader, "x", 0, 1);
    assert_int_equal(due(leader), 1);
}

static void without_the_setting_reports_do_nothing(void **state)
{
    struct leader *leader = *state;
    join(leader, "a", "");
    report(leader, "x", 0, 100000);
    report(leader, "y", 0, 100000);
    assert_int_equal(due(leader), 0);
}

static void many_reporters(void **state)
{
    struct leader *leader = *state;
    settle(leader, ",\"eject\":50,\"eject_requests\":20,\"eject_reporters\":1000");
    join(leader, "a", "");
    for (int i = 0; i < 999; i++) {
        char name[20];
        snprintf(name, sizeof name, "x%d", i);
        report(leader, name, 0, 1);
        report(leader, name, 0, 1);
    }
    assert_int_equal(due(leader), 0);
    report(leader, "x999", 0, 1);
    assert_int_equal(due(leader), 1);
}

/* --- member lists --- */

static void rosters_hold_who_is_up(void **state)
{
    struct leader *leader = *state;
    assert_null(heartbeats_members(leader->heartbeats, SLICE("web")));
    join(leader, "a", ",\"zone\":\"z1\",\"weight\":7,\"address\":\"h:1\"");
    join(leader, "b", "");
    const struct member_list *member_list = heartbeats_members(leader->heartbeats, SLICE("web"));
    assert_int_equal(member_list->count, 2);
    assert_int_equal(member_list->ends[STANDING_FIT], 2);
    const struct member_status *member_status =
        heartbeats_status(leader->heartbeats, SLICE("web"), SLICE("a"));
    assert_true(slice_is(member_status->id, "a") && slice_is(member_status->zone, "z1") &&
                slice_is(member_status->address, "h:1"));
    assert_int_equal(member_status->weight, 7);
    assert_null(heartbeats_status(leader->heartbeats, SLICE("web"), SLICE("c")));
    assert_null(heartbeats_status(leader->heartbeats, SLICE("wob"), SLICE("a")));
    command(leader, "group.drain", "{\"group\":\"web\",\"id\":\"a\"}");
    member_list = heartbeats_members(leader->heartbeats, SLICE("web"));
    assert_int_equal(member_list->ends[STANDING_FIT], 1);
    assert_true(slice_is(member_list->seats[0].status->id, "b"));
    command(leader, "group.leave", "{\"group\":\"web\",\"id\":\"b\",\"force\":true}");
    assert_int_equal(heartbeats_members(leader->heartbeats, SLICE("web"))->count, 1);
    command(leader, "group.leave", "{\"group\":\"web\",\"id\":\"a\",\"force\":true}");
    assert_null(heartbeats_members(leader->heartbeats, SLICE("web")));
}

static void what_a_member_says_is_kept(void **state)
{
    struct leader *leader = *state;
    uint64_t token = join(leader, "a", "");
    assert_int_equal(heartbeats_status(leader->heartbeats, SLICE("web"), SLICE("a"))->reported_ms, 0);
    leader->now_ms += 1234;
    heartbeat(leader, "a", token, ",\"load\":5,\"inflight\":6,\"capacity\":7,\"metrics\":{\"q\":[1,2]}");
    const struct member_status *member_status =
        heartbeats_status(leader->heartbeats, SLICE("web"), SLICE("a"));
    assert_int_equal(member_status->reported_ms, WALL_MS + 1234);
    assert_int_equal(member_status->load, 5);
    assert_int_equal(member_status->inflight, 6);
    assert_int_equal(member_status->capacity, 7);
    assert_true(slice_is(member_status->metrics, "{\"q\":[1,2]}"));
    heartbeat(leader, "a", token, ""); /* a heartbeat says all of it */
    assert_int_equal(member_status->load, 0);
    assert_int_equal(member_status->metrics.size, 0);
}

/* A renewal of the lease by whatever means is a heartbeat that says nothing. */
static void a_renewal_of_the_lease_is_a_heartbeat(void **state)
{
    struct leader *leader = *state;
    uint64_t token = join(leader, "a", "");
    heartbeat(leader, "a", token, ",\"load\":5");
    leader->now_ms += SUSPECT_MS - 1;
    const struct member_status *member_status =
        heartbeats_status(leader->heartbeats, SLICE("web"), SLICE("a"));
    char json[60];
    snprintf(json, sizeof json, "{\"id\":\"L%llx\"}", (unsigned long long)member_status->lease);
    assert_int_equal(renew(leader, "lease.renew", json), OUTCOME_OK);
    leader->now_ms++;
    assert_int_equal(due(leader), 0);
    assert_int_equal(member_status->load, 5);
}

static void who_joins_again_begins_anew(void **state)
{
    struct leader *leader = *state;
    uint64_t before = join(leader, "a", "");
    uint64_t lease = heartbeats_status(leader->heartbeats, SLICE("web"), SLICE("a"))->lease;
    heartbeat(leader, "a", before, ",\"load\":5,\"health\":\"fail\",\"metrics\":1");
    leader->now_ms += SUSPECT_MS;
    join(leader, "a", "");
    const struct member_status *member_status =
        heartbeats_status(leader->heartbeats, SLICE("web"), SLICE("a"));
    assert_int_equal(member_status->load, 0);
    assert_int_equal(member_status->reported_ms, 0);
    assert_int_equal(member_status->metrics.size, 0);
    assert_int_equal(due(leader), 0);
    leader->now_ms += SUSPECT_MS;
    heartbeats_hear(leader->heartbeats, lease, leader->now_ms, slice_of(NULL, 0)); /* of the one before */
    assert_int_equal(due(leader), 1);
}

static void who_joins_again_may_have_a_shorter_ttl(void **state)
{
    struct leader *leader = *state;
    join(leader, "a", ",\"ttl\":\"1m\"");
    join(leader, "a", ",\"ttl\":\"3s\"");
    leader->now_ms += 2500;
    assert_int_equal(due(leader), 1);
    join(leader, "a", ",\"ttl\":\"3s\""); /* while it is told */
    leader->now_ms += 2500;
    assert_int_equal(due(leader), 1);
}

static void names_with_slashes(void **state)
{
    struct leader *leader = *state;
    command(leader, "group.join", "{\"group\":\"a/members/b\",\"id\":\"c/members/d\"}");
    command(leader, "group.join", "{\"group\":\"a\",\"id\":\"b/members/c/members/d\"}");
    assert_int_equal(heartbeats_count(leader->heartbeats), 2);
    assert_non_null(heartbeats_status(leader->heartbeats, SLICE("a/members/b"), SLICE("c/members/d")));
    assert_non_null(heartbeats_status(leader->heartbeats, SLICE("a"), SLICE("b/members/c/members/d")));
    command(leader, "group.leave", "{\"group\":\"a\",\"id\":\"b/members/c/members/d\",\"force\":true}");
    assert_int_equal(heartbeats_count(leader->heartbeats), 1);
}

static void turns_count_up(void **state)
{
    struct leader *leader = *state;
    join(leader, "a", "");
    assert_int_equal(heartbeats_next_turn(leader->heartbeats, SLICE("web")), 0);
    assert_int_equal(heartbeats_next_turn(leader->heartbeats, SLICE("web")), 1);
    assert_int_equal(heartbeats_next_turn(leader->heartbeats, SLICE("none")), 0);
}

/* --- leadership --- */

static void a_new_leader_has_heard_everybody(void **state)
{
    struct leader *leader = *state;
    for (int i = 0; i < 9; i++) join(leader, (char[]){(char)('a' + i), 0}, ",\"ttl\":\"30s\"");
    command(leader, "group.leave", "{\"group\":\"web\",\"id\":\"i\",\"force\":true}");
    uint64_t token = leader->index - 9;
    heartbeat(leader, "a", token, ",\"load\":5");
    leader->now_ms += 20000;
    heartbeats_stop_leading(leader->heartbeats);
    lease_clock_stop_leading(leader->leases);
    assert_int_equal(heartbeats_count(leader->heartbeats), 0);
    assert_false(heartbeats_ready(leader->heartbeats));
    assert_int_equal(heartbeats_next_ms(leader->heartbeats), UINT64_MAX);
    heartbeats_check(leader->heartbeats);
    start_leading(leader);
    assert_true(heartbeats_ready(leader->heartbeats));
    assert_int_equal(heartbeats_members(leader->heartbeats, SLICE("web"))->count, 8);
    assert_int_equal(heartbeats_status(leader->heartbeats, SLICE("web"), SLICE("a"))->reported_ms, 0);
    leader->now_ms += 20499;
    assert_int_equal(due(leader), 0);
    leader->now_ms++;
    assert_int_equal(due(leader), 8);
}

static void gaps_of_another_office_do_not_count(void **state)
{
    struct leader *leader = *state;
    join(leader, "a", "");
    heartbeats_gap(leader->heartbeats, 5000, leader->now_ms);
    heartbeats_stop_leading(leader->heartbeats);
    lease_clock_stop_leading(leader->leases);
    start_leading(leader);
    leader->now_ms += SUSPECT_MS;
    assert_int_equal(due(leader), 1);
}

/* It was suspect before, and nothing was heard of it in this leadership: it is not cleared. */
static void a_new_leader_clears_nobody_unheard(void **state)
{
    struct leader *leader = *state;
    uint64_t token = join(leader, "a", ",\"ttl\":\"30s\"");
    leader->now_ms += 20500;
    due(leader);
    observe(leader, TERM);
    heartbeats_stop_leading(leader->heartbeats);
    lease_clock_stop_leading(leader->leases);
    start_leading(leader);
    assert_int_equal(due(leader), 0);
    heartbeat(leader, "a", token, "");
    assert_int_equal(due(leader), 1);
}

static void entries_are_followed_while_members_are_loaded(void **state)
{
    struct leader *leader = *state;
    for (int i = 0; i < 6; i++) join(leader, (char[]){(char)('a' + i), 0}, "");
    heartbeats_stop_leading(leader->heartbeats);
    heartbeats_start_leading(leader->heartbeats);
    assert_false(
        heartbeats_load(leader->heartbeats, leader->leases, leader->rows, &leader->arena, leader->now_ms, 2));
    assert_false(heartbeats_ready(leader->heartbeats));
    join(leader, "aa", "");
    join(leader, "z", "");
    command(leader, "group.leave", "{\"group\":\"web\",\"id\":\"a\",\"force\":true}");
    command(leader, "group.leave", "{\"group\":\"web\",\"id\":\"f\",\"force\":true}");
    load(leader);
    assert_true(heartbeats_ready(leader->heartbeats));
    assert_int_equal(heartbeats_members(leader->heartbeats, SLICE("web"))->count, 6);
}

static void a_note_that_cannot_be_read_is_a_heartbeat_still(void **state)
{
    struct leader *leader = *state;
    join(leader, "a", "");
    leader->now_ms += SUSPECT_MS;
    uint64_t lease = heartbeats_status(leader->heartbeats, SLICE("web"), SLICE("a"))->lease;
    heartbeats_hear(leader->heartbeats, lease, leader->now_ms, SLICE("\xff\xff\xff"));
    assert_int_equal(due(leader), 0);
    heartbeats_hear(leader->heartbeats, lease + 1, leader->now_ms, slice_of(NULL, 0));
    heartbeats_hear(leader->heartbeats, 0, leader->now_ms, slice_of(NULL, 0));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        LEADER_TEST(many_reports_of_failures_eject),
        LEADER_TEST(one_reporter_ejects_nobody),
        LEADER_TEST(one_reporter_ejects_nobody_by_new_settings),
        LEADER_TEST(few_calls_or_few_failures_eject_nobody),
        LEADER_TEST(reports_of_long_ago_do_not_count),
        LEADER_TEST(without_the_setting_reports_do_nothing),
        LEADER_TEST(many_reporters),
        LEADER_TEST(rosters_hold_who_is_up),
        LEADER_TEST(what_a_member_says_is_kept),
        LEADER_TEST(a_renewal_of_the_lease_is_a_heartbeat),
        LEADER_TEST(who_joins_again_begins_anew),
        LEADER_TEST(who_joins_again_may_have_a_shorter_ttl),
        LEADER_TEST(names_with_slashes),
        LEADER_TEST(turns_count_up),
        LEADER_TEST(a_new_leader_has_heard_everybody),
        LEADER_TEST(gaps_of_another_office_do_not_count),
        LEADER_TEST(a_new_leader_clears_nobody_unheard),
        LEADER_TEST(entries_are_followed_while_members_are_loaded),
        LEADER_TEST(a_note_that_cannot_be_read_is_a_heartbeat_still),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
