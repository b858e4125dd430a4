// links: node_fake support
/* A new leader shortens a lease only if a quorum knows every renewal that an earlier leader may have
 * confirmed. Node 1 leads term 1, and node 2 is elected for term 2 with the vote of node 3. */
#include "coord/lease/lease_clock.h"
#include "coordd/node/leader/contacts.h"
#include "tests/support/rows_memory.h"
#include "tests/support/small_slices.h"
#include "tests/unit/node/fake/node.h"

enum { NODES = 3, TTL_MS = 60000, CREATED_INDEX = 5 };

static struct node nodes[NODES + 1];
static struct node *const old_leader = &nodes[1], *const candidate = &nodes[2], *const voter = &nodes[3];
static uint64_t lease;
static struct rows *rows;
static struct arena arena;

/* --- steps of the protocol --- */

static void pass(uint64_t ms)
{
    for (size_t n = 1; n <= NODES; n++) nodes[n].status.heard_ms = nodes[n].now_ms += ms;
}

static void receive_append(struct node *node, const struct node *leader)
{
    struct raft_message append = {.kind = RAFT_APPEND,
                                  .from = leader->identity.node,
                                  .term = fake.raft.status.term,
                                  .round = leader->leader.contacts.round};
    contacts_receive_message(node, &append);
}

/* The follower receives a heartbeat and requests a copy. Returns the leader's response. */
static const struct wire_contacts *request_copy(struct node *node, struct node *leader)
{
    receive_append(node, leader);
    const struct wire_contacts_request *request =
        fake_take_frame(leader->identity.node, WIRE_CONTACTS_REQUEST);
    assert_non_null(request);
    contacts_receive_request(leader, node->identity.node, request);
    return fake_take_frame(node->identity.node, WIRE_CONTACTS);
}

static void synchronize(struct node *node, struct node *leader)
{
    contacts_receive_copy(node, leader->identity.node, request_copy(node, leader));
    assert_true(node->leader.contacts.complete);
}

static void open_renewal_round(void)
{
    assert_true(contacts_add_renewal(old_leader, lease));
    struct raft_message append = {
        .kind = RAFT_APPEND, .term = fake.raft.status.term, .round = old_leader->leader.contacts.round + 1};
    contacts_send_message(old_leader, &append);
}

static void receive_round(struct node *node)
{
    contacts_receive_renewals(node, fake_take_frame(node->identity.node, WIRE_RENEWALS));
    receive_append(node, old_leader);
}

static void receive_heartbeats(void)
{
    struct raft_message append = {
        .kind = RAFT_APPEND, .term = fake.raft.status.term, .round = old_leader->leader.contacts.round};
    contacts_send_message(old_leader, &append);
    receive_round(candidate);
    receive_round(voter);
}

static void reply_to_candidate(struct node *node, struct node *winner, bool reject)
{
    struct raft_message reply = {.kind = RAFT_VOTE_REPLY,
                                 .to = winner->identity.node,
                                 .term = fake.raft.status.term,
                                 .reject = reject};
    contacts_send_message(node, &reply);
    const struct wire_contacts *copy = fake_take_frame(winner->identity.node, WIRE_CONTACTS);
    if (copy) contacts_receive_copy(winner, node->identity.node, copy);
}

static void vote(struct node *node, struct node *winner)
{
    reply_to_candidate(node, winner, false);
}

/* Returns the time that the new leader gives to the lease. */
static uint64_t lead(struct node *node)
{
    node->leader.term = fake.raft.status.term;
    lease_clock_start_leading(node->leases, rows, &node->arena, fake.raft.status.term, node->now_ms);
    contacts_start_leading(node);
    lease_clock_check(node->leases);
    return lease_clock_remaining(node->leases, lease, node->now_ms);
}

static uint64_t elect(struct node *winner, struct node *other)
{
    fake.raft.status.term++;
    for (size_t n = 1; n <= NODES; n++) {
        nodes[n].leader.term = 0;
        lease_clock_stop_leading(nodes[n].leases);
    }
    vote(other, winner);
    return lead(winner);
}

static void restart(struct node *node)
{
    contacts_discard(node);
    node->leader.contacts = (struct contacts){0};
}

/* The clocks of the nodes have different origins, and the candidate's began only a moment ago. */
static int set_up(void **state)
{
    static const uint64_t clocks_ms[] = {0, 7000000, 10, 90000};
    struct apply apply;
    (void)state;
    fake_reset();
    fake.raft.config = (struct raft_config){.member_count = NODES};
    rows = rows_memory_begun();
    apply_begin(&apply, rows, &arena, CREATED_INDEX, 1, 0);
    lease = lease_start(&apply, LEASE_NAMED, TTL_MS, slice_of(NULL, 0), slice_of(NULL, 0));
    for (size_t n = 1; n <= NODES; n++) {
        fake.raft.config.members[n - 1] = (struct raft_member){.node = n, .membership = RAFT_VOTER};
        fake_node_open(&nodes[n], n);
        nodes[n].now_ms = clocks_ms[n];
        nodes[n].apply.index = CREATED_INDEX;
    }
    fake.raft.status.term = 1;
    lead(old_leader);
    old_leader->leader.contacts.heard_ms = old_leader->status.heard_ms = old_leader->now_ms += 5000;
    synchronize(candidate, old_leader);
    synchronize(voter, old_leader);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    for (size_t n = 1; n <= NODES; n++) fake_node_close(&nodes[n]);
    thresholds = thresholds_released();
    rows_memory_free(rows);
    arena_free(&arena);
    return 0;
}

/* --- tests; when each begins, the lease has not been renewed for 5 seconds --- */

static void a_lease_keeps_the_time_that_it_had_when_the_leader_failed(void **state)
{
    (void)state;
    pass(10000);
    receive_heartbeats();
    pass(2000);
    assert_int_equal(elect(candidate, voter), TTL_MS - 15000);
    synchronize(old_leader, candidate);
    synchronize(voter, candidate);
    pass(1000);
    contacts_send_message(candidate,
                          &(struct raft_message){.kind = RAFT_APPEND, .term = fake.raft.status.term});
    contacts_receive_renewals(voter, fake_take_frame(voter->identity.node, WIRE_RENEWALS));
    pass(300);
    assert_int_equal(elect(old_leader, voter), TTL_MS - 16000);
}

/* The candidate begins its election, and tells the voter how much it knows. */
static void request_vote(void)
{
    struct raft_message request = {
        .kind = RAFT_VOTE, .to = voter->identity.node, .term = ++fake.raft.status.term};
    contacts_send_message(candidate, &request);
    contacts_receive_known(voter, candidate->identity.node, fake_take_frame(request.to, WIRE_CONTACTS_KNOWN));
}

static void a_voter_omits_the_times_that_the_candidate_knows(void **state)
{
    (void)state;
    open_renewal_round();
    receive_round(voter);
    receive_round(candidate);
    pass(3000);
    receive_heartbeats();
    request_vote();
    contacts_send_message(voter, &(struct raft_message){.kind = RAFT_VOTE_REPLY,
                                                        .to = candidate->identity.node,
                                                        .term = fake.raft.status.term});
    const struct wire_contacts *copy = fake_take_frame(candidate->identity.node, WIRE_CONTACTS);
    assert_int_equal(copy->items.count, 0);
    contacts_receive_copy(candidate, voter->identity.node, copy);
    assert_int_equal(lead(candidate), TTL_MS - 3000);
}

static void a_voter_sends_its_times_if_it_knows_a_later_round(void **state)
{
    (void)state;
    request_vote();
    fake.raft.status.term--;
    open_renewal_round();
    receive_round(voter);
    fake.raft.status.term++;
    vote(voter, candidate);
    assert_int_equal(lead(candidate), TTL_MS);
}

/* The voter's copy is empty, so the two copies do not show what a quorum knows. */
static void a_candidate_that_loses_its_times_counts_no_copy(void **state)
{
    (void)state;
    request_vote();
    contacts_discard(candidate);
    vote(voter, candidate);
    vote(old_leader, candidate);
    assert_int_equal(lead(candidate), TTL_MS);
}

static void a_renewal_counts_if_only_a_voter_witnessed_it(void **state)
{
    (void)state;
    open_renewal_round();
    receive_round(voter);
    pass(1000);
    contacts_send_message(
        old_leader, &(struct raft_message){.kind = RAFT_APPEND, .term = fake.raft.status.term, .round = 1});
    receive_round(voter);
    assert_int_equal(elect(candidate, voter), TTL_MS - 1000);
}

static void a_voter_witnesses_a_lease_whose_creation_it_has_not_applied(void **state)
{
    (void)state;
    voter->apply.index = CREATED_INDEX - 1;
    map_remove(&voter->leader.contacts.times, lease);
    open_renewal_round();
    receive_round(voter);
    assert_int_equal(elect(candidate, voter), TTL_MS);
}

static void a_follower_that_missed_an_announcement_vouches_for_nothing(void **state)
{
    (void)state;
    open_renewal_round();
    receive_append(voter, old_leader);
    assert_int_equal(elect(candidate, voter), TTL_MS);
}

static void a_later_announcement_does_not_hide_a_missed_one(void **state)
{
    (void)state;
    open_renewal_round();
    contacts_send_message(
        old_leader, &(struct raft_message){.kind = RAFT_APPEND, .term = fake.raft.status.term, .round = 2});
    receive_round(voter);
    assert_int_equal(elect(candidate, voter), TTL_MS);
}

/* That leader may have given every lease its full TTL. */
static void an_append_of_a_new_leader_invalidates_the_copy(void **state)
{
    (void)state;
    fake.raft.status.term++;
    receive_append(voter, old_leader);
    assert_int_equal(elect(candidate, voter), TTL_MS);
}

static void a_restarted_node_rejects_a_copy_made_for_its_former_process(void **state)
{
    (void)state;
    restart(voter);
    const struct wire_contacts *delayed = request_copy(voter, old_leader);
    restart(voter);
    receive_append(voter, old_leader);
    contacts_receive_copy(voter, 1, delayed);
    assert_int_equal(elect(candidate, voter), TTL_MS);
}

static void a_copy_is_completed_with_the_entries_that_overtook_it(void **state)
{
    (void)state;
    restart(voter);
    pass(500);
    old_leader->leader.contacts.heard_ms = old_leader->now_ms;
    const struct wire_contacts *delayed = request_copy(voter, old_leader);
    contacts_apply(
        voter, &(struct lease_change){.lease = lease, .ttl_ms = TTL_MS, .generation = ++voter->apply.index});
    contacts_receive_copy(voter, 1, delayed);
    assert_true(voter->leader.contacts.complete);
    assert_int_equal(elect(candidate, voter), TTL_MS);
}

static void a_follower_rejects_a_copy_that_is_older_than_a_round_or_an_entry(void **state)
{
    (void)state;
    restart(voter);
    voter->apply.index++;
    const struct wire_contacts *delayed = request_copy(voter, old_leader);
    contacts_receive_copy(voter, 1, delayed);
    assert_false(voter->leader.contacts.complete);
    voter->apply.index--;
    contacts_discard(voter);
    open_renewal_round();
    receive_round(voter);
    contacts_receive_copy(voter, 1, delayed);
    assert_false(voter->leader.contacts.complete);
    pass(200);
    old_leader->leader.contacts.heard_ms = old_leader->now_ms;
    synchronize(voter, old_leader);
    assert_int_equal(elect(candidate, voter), TTL_MS - 200);
}

static void two_copies_are_no_quorum_of_five_voters(void **state)
{
    (void)state;
    for (uint64_t id = NODES + 1; id <= 5; id++)
        fake.raft.config.members[fake.raft.config.member_count++] =
            (struct raft_member){.node = id, .membership = RAFT_VOTER};
    fake.raft.status.term++;
    vote(voter, candidate);
    vote(voter, candidate);
    assert_int_equal(lead(candidate), TTL_MS);
}

static void the_copy_of_a_learner_does_not_count(void **state)
{
    (void)state;
    fake.raft.config.members[2].membership = RAFT_LEARNER;
    assert_int_equal(elect(candidate, voter), TTL_MS);
}

static void the_copy_of_an_earlier_election_does_not_count(void **state)
{
    (void)state;
    fake.raft.status.term++;
    vote(voter, candidate);
    fake.raft.status.term++;
    assert_int_equal(lead(candidate), TTL_MS);
}

static void an_entry_that_touches_a_lease_counts_as_a_renewal(void **state)
{
    (void)state;
    contacts_apply(candidate,
                   &(struct lease_change){.lease = lease, .ttl_ms = TTL_MS, .generation = CREATED_INDEX + 1});
    pass(1000);
    receive_heartbeats();
    assert_int_equal(elect(candidate, voter), TTL_MS - 1000);
}

static void replaying_an_entry_that_the_copy_covers_is_no_renewal(void **state)
{
    (void)state;
    contacts_apply(candidate,
                   &(struct lease_change){.lease = lease, .ttl_ms = TTL_MS, .generation = CREATED_INDEX});
    assert_int_equal(elect(candidate, voter), TTL_MS - 5000);
}

/* The entries at CREATED_INDEX + 1 and + 2 have made the lease dormant and have woken it again. */
static void wake_in_rows(void)
{
    struct apply apply;
    thresholds.short_lease_ms = TTL_MS - 1;
    apply_begin(&apply, rows, &arena, CREATED_INDEX + 2, 1, 0);
    lease_touch(&apply, lease);
    for (struct node *node = old_leader; node <= candidate; node++) {
        contacts_apply(node, apply.lease_changes.first);
        node->apply.index = apply.index;
    }
}

static void a_voter_for_which_a_lease_is_still_dormant_knows_none_of_its_renewals(void **state)
{
    (void)state;
    wake_in_rows();
    contacts_forget(voter, lease, ++voter->apply.index);
    pass(9000);
    open_renewal_round();
    receive_round(voter);
    assert_int_equal(elect(candidate, voter), TTL_MS);
}

static void a_copy_keeps_a_lease_that_it_knows_to_have_woken(void **state)
{
    (void)state;
    wake_in_rows();
    contacts_discard(voter);
    pass(1000);
    synchronize(voter, old_leader);
    contacts_forget(voter, lease, CREATED_INDEX + 1);
    voter->apply.index = CREATED_INDEX + 2;
    pass(9000);
    open_renewal_round();
    receive_round(voter);
    assert_int_equal(elect(candidate, voter), TTL_MS);
}

/* A copy without the lease would let an older time of another voter count. */
static void a_leader_has_no_copy_until_it_has_loaded_all_leases(void **state)
{
    (void)state;
    thresholds.loaded_leases = 1;
    restart(voter);
    elect(candidate, voter);
    assert_false(candidate->leader.contacts.complete);
    pass(1000);
    assert_true(contacts_add_renewal(candidate, lease));
    while (lease_clock_load(candidate->leases, candidate->now_ms)) continue;
    contacts_rebuild(candidate);
    synchronize(voter, candidate);
    assert_true(elect(voter, candidate) >= TTL_MS);
}

/* The other leases have older IDs, so the last one is not in the first slice. */
static void a_new_leader_reads_one_slice_and_shortens_the_other_leases_later(void **state)
{
    (void)state;
    enum { MANY = 100 };
    struct lease_expire_item items[MANY];
    struct apply apply;
    apply_begin(&apply, rows, &arena, CREATED_INDEX + 1, 1, 0);
    for (size_t i = 1; i < MANY; i++) lease = lease_start(&apply, LEASE_NAMED, TTL_MS, SLICE(""), SLICE(""));
    for (struct node *node = candidate; node <= voter; node++) {
        contacts_apply(node, apply.lease_changes.first);
        node->apply.index = apply.index;
    }
    pass(10000);
    receive_heartbeats();
    thresholds.loaded_leases = 2;
    assert_int_equal(elect(candidate, voter), TTL_MS - 10000);
    struct lease_clock *clock = candidate->leases;
    uint64_t now_ms = candidate->now_ms,
             deadline_ms = now_ms + TTL_MS - 10000 + lease_margin_ms(TTL_MS, FAKE_HEARTBEAT_MS);
    assert_int_equal(lease_clock_count(clock), 2);
    assert_false(lease_clock_must_load(clock, now_ms));
    while (lease_clock_must_load(clock, now_ms + 5 * (uint64_t)FAKE_HEARTBEAT_MS))
        lease_clock_load(clock, now_ms);
    assert_int_equal(lease_clock_remaining(clock, lease, now_ms), TTL_MS - 10000);
    assert_int_equal(lease_clock_due(clock, deadline_ms - 1, items, MANY), 1);
    assert_int_equal(lease_clock_due(clock, deadline_ms, items, MANY), MANY - 1);
}

/* The leader still sends heartbeats, but it receives nothing and can confirm no renewal. */
static void the_time_without_a_quorum_does_not_count(void **state)
{
    (void)state;
    uint64_t heard_ms = old_leader->status.heard_ms;
    pass(2000);
    old_leader->status.heard_ms = heard_ms;
    receive_heartbeats();
    assert_int_equal(elect(candidate, voter), TTL_MS - 5000);
}

static void an_ended_lease_leaves_the_copy_and_does_not_return(void **state)
{
    (void)state;
    contacts_apply(voter, &(struct lease_change){.lease = lease});
    open_renewal_round();
    receive_round(voter);
    assert_true(voter->leader.contacts.complete && voter->leader.contacts.times.count == 0);
    assert_false(contacts_add_renewal(old_leader, lease + 1));
}

static void the_old_leader_knows_a_renewal_that_the_winner_missed(void **state)
{
    (void)state;
    open_renewal_round();
    receive_round(voter);
    assert_int_equal(elect(candidate, old_leader), TTL_MS);
}

/* The voter stays in its term, so it can still acknowledge a renewal that such a copy would lack. */
static void no_copy_accompanies_a_pre_vote(void **state)
{
    (void)state;
    contacts_send_message(voter, &(struct raft_message){
                                     .kind = RAFT_PRE_VOTE_REPLY, .to = candidate->identity.node, .term = 2});
    assert_null(fake_take_frame(candidate->identity.node, WIRE_CONTACTS));
}

/* The leader may have reported the full TTL by then. */
static void a_copy_that_arrives_after_the_leader_began_is_ignored(void **state)
{
    (void)state;
    fake.raft.status.term++;
    assert_int_equal(lead(candidate), TTL_MS);
    vote(voter, candidate);
    assert_int_equal(lease_clock_remaining(candidate->leases, lease, candidate->now_ms), TTL_MS);
}

/* The leader limits the rate of its copies, and both followers ask for one after each election. */
static void a_transfer_first_serves_the_voters_that_wait_for_a_copy(void **state)
{
    (void)state;
    struct raft_message transfer = {.kind = RAFT_TIMEOUT_NOW, .to = 2, .term = fake.raft.status.term};
    old_leader->leader.contacts.next_ms = old_leader->now_ms + 1000;
    for (struct node *node = candidate; node <= voter; node++) {
        restart(node);
        assert_null(request_copy(node, old_leader));
    }
    contacts_send_message(old_leader, &transfer);
    for (struct node *node = candidate; node <= voter; node++) {
        const struct wire_contacts *copy = fake_take_frame(node->identity.node, WIRE_CONTACTS);
        assert_non_null(copy);
        contacts_receive_copy(node, 1, copy);
    }
    contacts_send_message(old_leader, &transfer);
    assert_null(fake_take_frame(candidate->identity.node, WIRE_CONTACTS));
    assert_int_equal(elect(candidate, voter), TTL_MS - 5000);
}

static void a_transfer_sends_no_copy_to_a_voter_that_has_one(void **state)
{
    (void)state;
    contacts_send_message(
        old_leader, &(struct raft_message){.kind = RAFT_TIMEOUT_NOW, .to = 2, .term = fake.raft.status.term});
    assert_null(fake_take_frame(candidate->identity.node, WIRE_CONTACTS));
}

/* --- tests in which the old leader has restarted and takes part in the election --- */

static void restart_old_leader(void)
{
    lease_clock_stop_leading(old_leader->leases);
    old_leader->leader.term = 0;
    restart(old_leader);
    fake.raft.status.term++;
}

static void a_node_that_rejects_the_candidate_sends_its_copy(void **state)
{
    (void)state;
    restart_old_leader();
    vote(old_leader, candidate);
    reply_to_candidate(voter, candidate, true);
    assert_int_equal(lead(candidate), TTL_MS - 5000);
}

/* The winner's first append arrives while the voter is still persisting its vote. */
static void a_slow_voter_sends_its_copy_after_the_first_append(void **state)
{
    (void)state;
    restart_old_leader();
    vote(old_leader, candidate);
    receive_append(voter, candidate);
    vote(voter, candidate);
    assert_int_equal(lead(candidate), TTL_MS - 5000);
}

static void a_restarted_winner_uses_the_copies_of_a_quorum(void **state)
{
    (void)state;
    pass(1000);
    open_renewal_round();
    receive_round(voter);
    pass(500);
    contacts_send_message(
        old_leader, &(struct raft_message){.kind = RAFT_APPEND, .term = fake.raft.status.term, .round = 1});
    receive_round(voter);
    restart_old_leader();
    vote(voter, old_leader);
    vote(candidate, old_leader);
    assert_int_equal(lead(old_leader), TTL_MS - 500);
}

/* Only the restarted node and the node that does not vote witnessed the renewal. */
static void a_restarted_winner_does_not_count_itself(void **state)
{
    (void)state;
    open_renewal_round();
    receive_round(voter);
    restart_old_leader();
    vote(candidate, old_leader);
    assert_int_equal(lead(old_leader), TTL_MS);
}

static void a_restarted_winner_does_not_shorten_a_lease_that_a_later_entry_touched(void **state)
{
    struct apply apply;
    (void)state;
    apply_begin(&apply, rows, &arena, ++old_leader->apply.index, 1, 0);
    lease_touch(&apply, lease);
    restart_old_leader();
    vote(voter, old_leader);
    vote(candidate, old_leader);
    assert_int_equal(lead(old_leader), TTL_MS);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_copy_is_completed_with_the_entries_that_overtook_it, set_up,
                                        tear_down),
        TEST(a_lease_keeps_the_time_that_it_had_when_the_leader_failed),
        TEST(a_voter_omits_the_times_that_the_candidate_knows),
        TEST(a_voter_sends_its_times_if_it_knows_a_later_round),
        TEST(a_candidate_that_loses_its_times_counts_no_copy),
        TEST(a_renewal_counts_if_only_a_voter_witnessed_it),
        TEST(a_voter_witnesses_a_lease_whose_creation_it_has_not_applied),
        TEST(a_follower_that_missed_an_announcement_vouches_for_nothing),
        TEST(a_later_announcement_does_not_hide_a_missed_one),
        TEST(an_append_of_a_new_leader_invalidates_the_copy),
        TEST(a_restarted_node_rejects_a_copy_made_for_its_former_process),
        TEST(a_follower_rejects_a_copy_that_is_older_than_a_round_or_an_entry),
        TEST(two_copies_are_no_quorum_of_five_voters),
        TEST(the_copy_of_a_learner_does_not_count),
        TEST(the_copy_of_an_earlier_election_does_not_count),
        TEST(an_entry_that_touches_a_lease_counts_as_a_renewal),
        TEST(a_voter_for_which_a_lease_is_still_dormant_knows_none_of_its_renewals),
        TEST(a_copy_keeps_a_lease_that_it_knows_to_have_woken),
        TEST(a_leader_has_no_copy_until_it_has_loaded_all_leases),
        TEST(a_new_leader_reads_one_slice_and_shortens_the_other_leases_later),
        TEST(replaying_an_entry_that_the_copy_covers_is_no_renewal),
        TEST(the_time_without_a_quorum_does_not_count),
        TEST(an_ended_lease_leaves_the_copy_and_does_not_return),
        TEST(a_node_that_rejects_the_candidate_sends_its_copy),
        TEST(a_slow_voter_sends_its_copy_after_the_first_append),
        TEST(a_restarted_winner_uses_the_copies_of_a_quorum),
        TEST(a_restarted_winner_does_not_count_itself),
        TEST(a_restarted_winner_does_not_shorten_a_lease_that_a_later_entry_touched),
        TEST(the_old_leader_knows_a_renewal_that_the_winner_missed),
        TEST(no_copy_accompanies_a_pre_vote),
        TEST(a_transfer_first_serves_the_voters_that_wait_for_a_copy),
        TEST(a_transfer_sends_no_copy_to_a_voter_that_has_one),
        TEST(a_copy_that_arrives_after_the_leader_began_is_ignored),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
