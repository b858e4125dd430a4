// links: node_fake support
/* Where leadership goes for the sake of distance, priority and fitness. */
#include "coordd/node/leader/succession.h"

#include "tests/support/rows_memory.h"
#include "tests/unit/node/fake/node.h"

static struct peer_info *told;         /* What the members have reported, by their IDs. */
static struct cluster_link *across[4]; /* The link of each follower to the other one. */

/* The leader is 100 ms from two voters that are 2 ms apart. Voter 3 has more of the log. */
static int open_node(void **state)
{
    fake_node_set_up(state);
    struct node *node = *state;
    node->settings.leader_priority = LEADER_PRIORITY_DEFAULT;
    told = node->cluster.peer_infos.slots;
    fake.raft.config.member_count = 3;
    fake.raft.peer_count = 2;
    for (uint64_t id = 1; id <= 3; id++)
        fake.raft.config.members[id - 1] =
            (struct raft_member){.node = id, .name = {'n', (char)('0' + id)}, .membership = RAFT_VOTER};
    for (uint64_t id = 2; id <= 3; id++) {
        told[id] =
            (struct peer_info){.node = id, .clock.round_trip.ms = 100, .priority = LEADER_PRIORITY_DEFAULT};
        node->cluster.peer_infos.links[id] =
            (struct peer_links){{{.id = 5 - id, .connected = true, .rtt_ms = 2}}, 1};
        across[id] = node->cluster.peer_infos.links[id].items;
        fake.raft.peers[id - 2] =
            (struct raft_peer_status){.node = id, .match = id, .membership = RAFT_VOTER};
    }
    return 0;
}

/* Returns the voter to which leadership was transferred during that time, or 0. */
static uint64_t lead_for(struct node *node, unsigned seconds)
{
    fake.raft.transferred_to = 0;
    for (unsigned i = 0; i < seconds; i++) {
        node->now_ms = fake.clock.now_ms += 1000;
        told[2].reported_ms = told[3].reported_ms = node->now_ms;
        fitness_tick(node);
        succession_check(node);
    }
    return fake.raft.transferred_to;
}

static void a_leader_leaves_only_if_it_stays_much_farther(void **state)
{
    struct node *node = *state;
    assert_int_equal(lead_for(node, 9), 0);
    across[2]->rtt_ms = 60;
    across[3]->rtt_ms = 0;
    assert_int_equal(lead_for(node, 100), 0);
    across[2]->rtt_ms = 40;
    assert_int_equal(lead_for(node, 9), 0);
    assert_int_equal(lead_for(node, 2), 2);
    assert_string_equal(node->leader.succession.reason, "distant");
    assert_int_equal(lead_for(node, 58), 0);
}

static void one_near_voter_makes_a_quorum_and_is_the_successor(void **state)
{
    struct node *node = *state;
    told[2].clock.round_trip.ms = 2;
    across[3]->rtt_ms = 100;
    told[3].flush_ms = 1;
    assert_int_equal(distance_placement(node, node->identity.node).quorum_ms, 2);
    assert_int_equal(lead_for(node, 100), 0);
    assert_int_equal(succession_best(node), 2);
}

static void priority_overrides_distance(void **state)
{
    struct node *node = *state;
    node->settings.leader_priority = 101;
    assert_int_equal(lead_for(node, 100), 0);
    told[2].priority = 255;
    across[2]->rtt_ms = 500;
    told[3].priority = 200;
    assert_int_equal(lead_for(node, 6), 2);
    assert_string_equal(node->leader.succession.reason, "priority");
}

static void a_preferred_voter_must_be_healthy_and_reach_the_others(void **state)
{
    struct node *node = *state;
    node->settings.leader_priority = 0;
    told[2].flush_ms = 500;
    across[3]->connected = false;
    assert_int_equal(lead_for(node, 100), 0);
    across[3]->connected = true;
    fake.raft.peers[0].state = RAFT_PEER_NEEDS_SNAPSHOT;
    assert_int_equal(lead_for(node, 100), 0);
    fake.raft.peers[0].state = RAFT_PEER_REPLICATE;
    succession_received(node);
    assert_int_equal(lead_for(node, 59), 0);
    assert_int_equal(lead_for(node, 1), 3);
}

static void queues_under_a_write_load_are_not_distance(void **state)
{
    (void)state;
    struct round_trip trip = {0};
    uint64_t bytes = 0, now_ms = 0;
    for (int i = 0; i < 100; i++)
        distance_add_sample(&trip, i == 3 ? 2 : 80, bytes += 1000000, now_ms += 1000);
    for (int i = 0; i < ROUND_TRIP_SAMPLES; i++) {
        assert_int_equal(trip.ms, 2);
        distance_add_sample(&trip, 80, bytes += 1000, now_ms += 1000);
    }
    assert_int_equal(trip.ms, 80);
}

static void a_load_does_not_end_between_two_close_samples(void **state)
{
    (void)state;
    struct round_trip trip = {0};
    distance_add_sample(&trip, 2, 0, 1000);
    for (uint64_t second = 2; second < 100; second++) {
        distance_add_sample(&trip, 80, second * 750000, second * 1000);
        distance_add_sample(&trip, 80, second * 750000, second * 1000 + 40);
    }
    assert_int_equal(trip.ms, 2);
}

static void long_turns_are_not_distance(void **state)
{
    struct node *node = *state;
    succession_begin_turn(node, 200);
    assert_int_equal(lead_for(node, 100), 0);
    succession_begin_turn(node, 20);
    assert_int_equal(lead_for(node, 30), 3);
}

static void a_leader_leaves_if_a_stalled_quorum_does_better_without_it(void **state)
{
    struct node *node = *state;
    node->settings.leader_priority = 255;
    node->leader.term = node->status.term = 5;
    told[2].report = (struct wire_report){.term = 5, .stalled = true, .quorum_bytes_per_s = 1000000};
    told[3].report = (struct wire_report){.term = 4, .stalled = true};
    assert_int_equal(lead_for(node, 100), 0);
    told[3].report.term = 5;
    told[2].report.quorum_bytes_per_s = 10000;
    assert_int_equal(lead_for(node, 100), 0);
    assert_true(fitness_report(node).wants_echoes);
    told[2].report.quorum_bytes_per_s = 1000000;
    assert_int_equal(lead_for(node, 1), 2);
    assert_string_equal(node->leader.succession.reason, "links_slow");
    assert_true(fitness_report(node).was_unfit);
}

/* Both voters are stalled, and voter 2 has a fast link to voter 3. */
static void stall_voters(struct node *node)
{
    node->settings.leader_priority = 255;
    node->leader.term = node->status.term = 5;
    told[2].report = told[3].report = (struct wire_report){.term = 5, .stalled = true};
    told[2].report.quorum_bytes_per_s = 1000000;
}

static void a_new_leader_that_is_unfit_leaves_for_a_stable_voter(void **state)
{
    struct node *node = *state;
    stall_voters(node);
    lead_for(node, 1);
    succession_received(node);
    told[2].report.was_unfit = true;
    assert_int_equal(lead_for(node, 20), 0);
    told[2].report.was_unfit = false;
    assert_int_equal(lead_for(node, 1), 2);
}

/* Tests the link to voter 3 for leader 2. Returns the reported rate. */
static uint64_t test_link(struct node *node, uint64_t bytes_per_ms)
{
    node->status.leader = 2;
    told[2].report = (struct wire_report){.term = ++node->status.term, .wants_echoes = true};
    told[2].reported_ms = node->now_ms += 1000;
    fitness_tick(node);
    const struct wire_echo *echo;
    for (size_t i = 0; (echo = fake_take_frame(3, WIRE_ECHO)); i++) {
        assert_in_range(i, 0, 6);
        assert_int_equal(fitness_report(node).quorum_bytes_per_s, 0);
        node->now_ms += 2 * echo->padding.size / bytes_per_ms;
        fitness_receive_echo(node, 3, &(struct wire_echo){echo->sent_ms, true, echo->padding});
    }
    return fitness_report(node).quorum_bytes_per_s;
}

static void echoes_measure_the_rate_of_a_link(void **state)
{
    assert_in_range(test_link(*state, 10000), 9900000, 10100000);
    assert_in_range(test_link(*state, 20), 19900, 20100);
}

static void the_next_test_repeats_a_lost_echo(void **state)
{
    struct node *node = *state;
    node->status.leader = 2;
    told[2].report = (struct wire_report){.term = node->status.term, .wants_echoes = true};
    lead_for(node, 30);
    assert_int_equal(fake_count_frames(WIRE_ECHO), 1);
    lead_for(node, 1);
    assert_int_equal(fake_count_frames(WIRE_ECHO), 2);
}

static void repeat_incident(struct node *node, enum incident_kind kind, const char *subject)
{
    struct journal_entry entry = incident_event(&node->turn, kind, slice_text(subject));
    entry.time_ms = node_read_time_ms(node) + 1;
    for (int i = 0; i < INCIDENT_REPEATS; i++) incidents_read(&node->cluster.health.recent.incidents, &entry);
}

static void an_optional_transfer_skips_unstable_voters(void **state)
{
    struct node *node = *state;
    node->rows = rows_memory_begun();
    told[2].priority = 255;
    told[2].report.was_unfit = true;
    repeat_incident(node, INCIDENT_CRASH, "n3");
    assert_int_equal(lead_for(node, 20), 0);
    told[2].report.was_unfit = false;
    repeat_incident(node, INCIDENT_RECONNECTION, "n2/n3");
    assert_int_equal(lead_for(node, 20), 2);
    repeat_incident(node, INCIDENT_RECONNECTION, "n1/n2");
    assert_int_equal(lead_for(node, 100), 0);
    node->time.clock.wrong = true;
    assert_int_equal(lead_for(node, 5), 2);
    rows_memory_free(node->rows);
}

static void the_members_share_the_initial_window(void **state)
{
    struct node *node = *state;
    fake.raft.config.member_count = 5;
    link_window_refresh(node);
    assert_int_equal(node->request.admission.link_window_bytes, LINK_WINDOWS_INITIAL / 5);
}

/* Like lead_for, while clients write 400 kB/s and the leader's round trips take that long. */
static uint64_t lead_under_load(struct node *node, unsigned seconds, uint64_t trip_ms)
{
    uint64_t heir = 0;
    for (unsigned i = 0; i < seconds && !heir; i++) {
        node->apply.bytes += 400000;
        for (size_t id = 2; id <= 3; id++)
            distance_add_sample(&told[id].clock.round_trip, trip_ms, node->apply.bytes, node->now_ms);
        heir = lead_for(node, 1);
    }
    return heir;
}

static void a_distant_leader_under_load_leaves_for_a_voter_that_carries_the_load(void **state)
{
    struct node *node = *state;
    told[3].report = (struct wire_report){.term = node->status.term, .quorum_bytes_per_s = 800000};
    assert_int_equal(lead_under_load(node, 100, 2), 0);
    assert_int_equal(lead_under_load(node, 14, 200), 0);
    assert_false(fitness_report(node).wants_echoes);
    assert_int_equal(lead_under_load(node, 100, 200), 0);
    assert_true(fitness_report(node).wants_echoes);
    told[3].report.quorum_bytes_per_s = 2000000;
    assert_int_equal(lead_under_load(node, 1, 200), 3);
    assert_string_equal(node->leader.succession.reason, "distant");
}

static void an_outdated_round_trip_does_not_attract_leadership(void **state)
{
    across[2]->last_rtt_ms = across[3]->last_rtt_ms = 400;
    assert_int_equal(lead_for(*state, 100), 0);
}

static void doubt_needs_lasting_harm(void **state)
{
    (void)state;
    assert_int_equal(fitness_decide(true, 2999), FITNESS_SUFFERING);
    assert_int_equal(fitness_decide(true, 3000), FITNESS_IN_DOUBT);
    assert_int_equal(fitness_decide(false, 9000), FITNESS_FIT);
}

static void a_leader_in_doubt_stays_unless_its_links_are_the_cause(void **state)
{
    struct node *node = *state;
    stall_voters(node);
    told[2].report.stalled = told[3].report.stalled = false;
    told[2].report.hindered = told[3].report.hindered = true;
    assert_int_equal(lead_for(node, 100), 0);
    assert_true(fitness_report(node).wants_echoes);
}

static void slow_links_toward_the_leader_count_too(void **state)
{
    struct node *node = *state;
    stall_voters(node);
    for (size_t id = 2; id <= 3; id++) {
        struct peer_links *links = &node->cluster.peer_infos.links[id];
        links->items[links->count++] =
            (struct cluster_link){.id = 1, .connected = true, .bytes_per_s = 50000};
        told[id].report.stalled = false;
        told[id].report.hindered = true;
    }
    assert_int_equal(lead_for(node, 5), 2);
}

static void a_stalled_leader_repeats_its_transfer_and_then_rejects_writes(void **state)
{
    struct node *node = *state;
    stall_voters(node);
    assert_int_equal(lead_for(node, 4), 2);
    assert_int_equal(lead_for(node, 1), 2);
    node->leader.term = 0;
    lead_for(node, 4);
    assert_true(fitness_links_have_stalled(node));
    lead_for(node, 1);
    assert_false(fitness_links_have_stalled(node));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, open_node, fake_node_tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_leader_leaves_only_if_it_stays_much_farther),
        TEST(one_near_voter_makes_a_quorum_and_is_the_successor),
        TEST(priority_overrides_distance),
        TEST(a_preferred_voter_must_be_healthy_and_reach_the_others),
        TEST(queues_under_a_write_load_are_not_distance),
        TEST(a_load_does_not_end_between_two_close_samples),
        TEST(long_turns_are_not_distance),
        TEST(a_leader_leaves_if_a_stalled_quorum_does_better_without_it),
        TEST(a_new_leader_that_is_unfit_leaves_for_a_stable_voter),
        TEST(echoes_measure_the_rate_of_a_link),
        TEST(the_next_test_repeats_a_lost_echo),
        TEST(an_optional_transfer_skips_unstable_voters),
        TEST(the_members_share_the_initial_window),
        TEST(a_distant_leader_under_load_leaves_for_a_voter_that_carries_the_load),
        TEST(an_outdated_round_trip_does_not_attract_leadership),
        TEST(doubt_needs_lasting_harm),
        TEST(a_leader_in_doubt_stays_unless_its_links_are_the_cause),
        TEST(slow_links_toward_the_leader_count_too),
        TEST(a_stalled_leader_repeats_its_transfer_and_then_rejects_writes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
