// links: lib support
/* Turns beside a flush of the log: what was written counts only when that has ended, whatever came meanwhile.
 */
#include "tests/unit/raft/raft_rules.h"

static struct raft_output flush_output(struct raft *raft)
{
    struct raft_output output;
    raft_output(raft, &output);
    raft_flushing(raft);
    return output;
}

static void says_nothing(struct raft *raft)
{
    struct raft_output output = flush_output(raft);
    assert_int_equal(output.now_count + output.after_count + output.entry_count + output.save_hard, 0);
}

/* The one reply that leaves beside the flush says that so much is here. */
static void acknowledges(struct raft *raft, uint64_t index)
{
    struct raft_output output = flush_output(raft);
    assert_int_equal(output.now_count, 1);
    assert_int_equal(output.now[0].kind, RAFT_APPEND_REPLY);
    assert_int_equal(output.now[0].index, index);
    assert_int_equal(output.after_count + output.entry_count + output.save_hard, 0);
}

/* Entries [first, first + count) of a leader that has `all`, which are behind the beginning of the log. */
static void receive(struct net *net, const struct raft_message *all, size_t first, size_t count)
{
    struct raft_message part = *all;
    if (first > 1) {
        const struct raft_entry *before = &all->entries[first - 2];
        part.index = before->index;
        part.log_term = before->term;
        part.chain = before->chain;
    }
    part.entries = &all->entries[first - 1];
    part.entry_count = count;
    raft_receive(net->nodes[1].raft, &part, net->now_ms);
}

/* 3: the leader hears at once that it is heard, and of entries when they are durable. */
static void a_follower_acknowledges_what_is_durable(void **state)
{
    (void)state;
    struct net *net = net_new(3, 1);
    struct raft *raft = net->nodes[1].raft;
    struct raft_entry entries[] = {
        {.term = 1, .kind = RAFT_NOOP}, {.term = 1, .kind = RAFT_NOOP}, {.term = 1, .kind = RAFT_NOOP}};
    struct raft_message all = append(net, 2, 1, entries, 3);
    receive(net, &all, 1, 1);
    flush_output(raft);
    assert_false(raft_is_saved(raft));
    receive(net, &all, 2, 0); /* the term is being flushed, too */
    says_nothing(raft);
    raft_saved(raft);
    assert_true(raft_is_saved(raft));
    receive(net, &all, 2, 1);
    struct raft_output output = flush_output(raft);
    assert_int_equal(output.entry_count, 1);
    assert_int_equal(output.now_count, 1); /* those that waited */
    assert_int_equal(output.now[0].index, 1);
    receive(net, &all, 3, 1);
    acknowledges(raft, 1);
    receive(net, &all, 4, 0);
    acknowledges(raft, 1);
    raft_saved(raft);
    raft_output(raft, &output);
    assert_true(output.now_count == 2 && output.now[1].index == 2); /* behind the heartbeat's */
    assert_true(output.entry_count == 1 && output.entries[0].index == 3);
    assert_true(output.after_count == 1 && output.after[0].index == 3);
    raft_saved(raft);
    net_free(net);
}

/* 4: others have it; a read at the leader would not see it yet. */
static void a_leader_commits_what_it_has_saved(void **state)
{
    (void)state;
    struct net *net = elected(3, 1);
    uint64_t leader = net_leader(net);
    struct raft *raft = net->nodes[leader].raft;
    uint64_t index = net_propose(net, leader, 5);
    struct raft_output output = flush_output(raft);
    assert_int_equal(output.now_count, 2); /* they flush beside the leader */
    for (uint64_t from = 1; from <= 3; from++) {
        struct raft_message reply = {.kind = RAFT_APPEND_REPLY,
                                     .from = from,
                                     .to = leader,
                                     .term = raft_status(raft).term,
                                     .index = index};
        if (from != leader) raft_receive(raft, &reply, net->now_ms);
    }
    uint64_t next = net_propose(net, leader, 6);
    output = flush_output(raft);
    assert_true(output.now_count == 2 && output.now[0].entry_count == 1); /* the next one leaves meanwhile */
    assert_int_equal(raft_status(raft).commit, index - 1);
    raft_saved(raft);
    assert_int_equal(raft_status(raft).commit, index);
    raft_output(raft, &output);
    assert_true(output.entry_count == 1 && output.entries[0].index == next);
    raft_saved(raft);
    net_free(net);
}

/* 20: what takes the place of entries that are being flushed is not durable when that has ended. */
static void what_is_cut_meanwhile_was_never_there(void **state)
{
    (void)state;
    struct net *net = net_new(3, 1);
    struct raft *raft = net->nodes[1].raft;
    struct raft_entry old[] = {{.term = 1, .kind = RAFT_NOOP}, {.term = 1, .kind = RAFT_NOOP}};
    struct raft_entry new[] = {{.term = 1, .kind = RAFT_NOOP}, {.term = 2, .kind = RAFT_NOOP}};
    struct raft_message of_old = append(net, 2, 1, old, 2), of_new = append(net, 3, 2, new, 2);
    receive(net, &of_old, 1, 2);
    flush_output(raft);
    of_new.commit = 2;
    receive(net, &of_new, 2, 1);
    says_nothing(raft);
    raft_saved(raft);
    assert_int_equal(raft_committed(raft), 1);
    assert_int_equal(raft_status(raft).commit_heard, 2);
    struct raft_output output = flush_output(raft);
    assert_int_equal(output.now_count, 0); /* nobody leads in the term of what waited */
    assert_true(output.save_hard && output.hard.term == 2);
    assert_true(output.entry_count == 1 && output.entries[0].index == 2 && output.entries[0].term == 2);
    raft_saved(raft);
    assert_int_equal(raft_committed(raft), 2);
    receive(net, &of_new, 2, 1);
    raft_output(raft, &output);
    assert_true(output.now_count == 1 && output.now[0].index == 2);
    raft_saved(raft);
    receive(net, &of_old, 2, 1); /* of a term that is over */
    raft_check(raft);
    net_free(net);
}

/* 1: a vote waits for the flush of its own term, not for that of another one. */
static void votes_wait_for_their_own_flush(void **state)
{
    (void)state;
    struct net *net = net_new(3, 1);
    struct raft *raft = net->nodes[1].raft;
    struct raft_entry entry = {.term = 1, .kind = RAFT_NOOP};
    struct raft_message message = append(net, 2, 1, &entry, 1), request = vote(3, 2, 9, 1);
    raft_receive(raft, &message, net->now_ms);
    flush_output(raft);
    request.transfer = true;
    raft_receive(raft, &request, net->now_ms);
    says_nothing(raft);
    raft_saved(raft);
    struct raft_output output;
    raft_output(raft, &output);
    assert_int_equal(output.now_count, 0);
    assert_true(output.save_hard && output.hard.term == 2 && output.hard.vote == 3);
    assert_true(output.after_count == 1 && output.after[0].kind == RAFT_VOTE_REPLY &&
                !output.after[0].reject);
    raft_saved(raft);
    net_free(net);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_follower_acknowledges_what_is_durable),
        cmocka_unit_test(a_leader_commits_what_it_has_saved),
        cmocka_unit_test(what_is_cut_meanwhile_was_never_there),
        cmocka_unit_test(votes_wait_for_their_own_flush),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
