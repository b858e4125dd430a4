// links: node_fake
/* Which of the members' clocks is right, and what a node knows that hears nobody. */
#include "coordd/node/leader/succession.h"
#include "coordd/node/time/wall_clocks.h"

#include "coordd/process/log.h"
#include "tests/unit/node/fake/node.h"

static const uint64_t SECOND = 1000, DAY = 86400000;

static uint64_t set_ms; /* the cluster's time of day is so far ahead */

/* Node 1 of so many voters, as it was just opened. */
static struct node *begin(size_t voters)
{
    static struct node node;
    fake_reset();
    set_ms = 0;
    fake.raft.config = (struct raft_config){.member_count = voters};
    for (size_t i = 0; i < voters; i++)
        fake.raft.config.members[i] = (struct raft_member){.node = i + 1, .membership = RAFT_VOTER};
    node =
        (struct node){.identity = {.node = 1}, .opened_ms = fake.clock.now_ms, .now_ms = fake.clock.now_ms};
    for (size_t i = 1; i < voters; i++) node.cluster.peer_infos.slots[i].node = i + 1;
    return &node;
}

static void add_observers(struct node *node, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        uint64_t id = fake.raft.config.member_count + 1;
        fake.raft.config.members[fake.raft.config.member_count++] =
            (struct raft_member){.node = id, .membership = RAFT_OBSERVER};
        node->cluster.peer_infos.slots[id - 1].node = id;
    }
}

/* The word was so long on its way, there and back. */
static void hear(struct node *node, size_t id, uint64_t its_ahead_ms, uint64_t way_ms)
{
    wall_clocks_receive(node, id,
                        &(struct wire_clock){.wall_ms = fake_true_ms() + its_ahead_ms - way_ms / 2,
                                             .steady_ms = fake.clock.now_ms,
                                             .back_ms = fake.clock.now_ms - way_ms});
}

static void look(struct node *node, uint64_t after_ms)
{
    fake.clock.now_ms += after_ms;
    node->now_ms = fake.clock.now_ms;
    wall_clocks_refresh(node, fake_true_ms() + set_ms);
}

static void the_clock_in_the_middle_is_right(void **state)
{
    (void)state;
    struct node *node = begin(3);
    fake.clock.ahead_ms = 2 * DAY;
    hear(node, 2, 0, 2);
    hear(node, 3, 100, 2);
    look(node, 10);
    assert_true(node->time.clock.known && node->time.clock.wrong &&
                !node->cluster.peer_infos.slots[1].clock.wrong);
    assert_in_range(wall_clocks_correct_ms(node), fake_true_ms(), fake_true_ms() + 100);
    fake.clock.ahead_ms = 0;
    look(node, 10);
    assert_true(!node->time.clock.wrong && wall_clocks_correct_ms(node) == fake_true_ms());
}

/* Between the look and the use of it: whoever leads would set the time of all. */
static void a_clock_that_jumps_within_a_turn_moves_nobody(void **state)
{
    (void)state;
    struct node *node = begin(3);
    hear(node, 2, 0, 2);
    hear(node, 3, 0, 2);
    look(node, 10);
    fake.clock.ahead_ms = 2 * DAY;
    assert_true(wall_clocks_correct_ms(node) == fake_true_ms());
}

/* On disks that are slow for a while all words are long on their way. */
static void who_hears_no_clock_in_time_does_not_trust_its_own(void **state)
{
    (void)state;
    struct node *node = begin(3);
    hear(node, 2, 0, 2);
    hear(node, 3, 0, 2);
    look(node, 10);
    assert_true(node->time.clock.known);
    fake.clock.ahead_ms = 2 * DAY;
    for (int i = 0; i < 20; i++) {
        look(node, SECOND);
        hear(node, 2, 0, 900);
        hear(node, 3, 0, 900);
        assert_true(!node->time.clock.known || wall_clocks_correct_ms(node) == fake_true_ms());
    }
    assert_false(node->time.clock.known);
    hear(node, 2, 0, 100);
    look(node, 10);
    assert_true(node->time.clock.known && node->time.clock.wrong &&
                wall_clocks_correct_ms(node) == fake_true_ms());
}

/* The others may run a version that tells nothing of clocks. */
static void who_never_heard_one_goes_by_its_own_after_a_while(void **state)
{
    (void)state;
    struct node *node = begin(3);
    look(node, 10);
    assert_false(node->time.clock.known);
    look(node, 5 * SECOND);
    assert_true(node->time.clock.known && !node->time.clock.wrong &&
                wall_clocks_correct_ms(node) == wallclock_ms());
    node = begin(1);
    look(node, 10);
    assert_true(node->time.clock.known);
}

/* --- where all clocks differ --- */

enum { VOTERS_MAX = 7, OBSERVERS = RAFT_MEMBERS_MAX - VOTERS_MAX };

/* Whoever leads, of so many voters, begins with the time of day as it is. Returns by how much it sets it. */
static int64_t lead(struct node *node, const uint64_t *clocks_ms, size_t voters, uint64_t seed)
{
    size_t leader = seed % voters, unheard = (seed >> 8) % ((voters + 1) / 2);
    uint64_t before_ms = set_ms;
    add_observers(begin(voters), OBSERVERS);
    set_ms = before_ms;
    node->time.entries.paced_at_ms = fake.clock.now_ms;
    fake.clock.ahead_ms = clocks_ms[leader];
    for (size_t id = 2; id <= voters; id++) {
        size_t other = (leader + id - 1) % voters;
        size_t place = (id + (seed >> 16)) % (voters - 1);
        if (place >= unheard) hear(node, id, clocks_ms[other], 0);
    }
    for (size_t i = 0; i < OBSERVERS; i++)
        if (seed >> (24 + i) & 1) hear(node, voters + 1 + i, clocks_ms[VOTERS_MAX + i], 0);
    look(node, 10);
    assert_true(node->time.clock.known);
    set_ms = wall_clocks_correct_ms(node) - fake_true_ms();
    return (int64_t)(set_ms - before_ms);
}

/* Links end and begin again, words are late, leaders change: each time others are heard. */
static void the_time_stays_whoever_is_heard(void **state)
{
    (void)state;
    uint64_t seed = 5, clocks_ms[VOTERS_MAX + OBSERVERS];
    log_configure("error", "text");
    for (int life = 0; life < 600; life++) {
        size_t voters = 2 + (size_t)life % (VOTERS_MAX - 1), turns = 0;
        int64_t last_ms = 0;
        struct node *node = begin(voters);
        for (size_t i = 0; i < VOTERS_MAX + OBSERVERS; i++) {
            seed = seed * 6364136223846793005 + 1442695040888963407;
            clocks_ms[i] = (seed >> 40) % 1000 * 10 * SECOND;
        }
        set_ms = (seed >> 20) % 10000 * SECOND;
        for (int i = 0; i < 50; i++) {
            seed = seed * 6364136223846793005 + 1442695040888963407;
            int64_t by_ms = lead(node, clocks_ms, voters, seed >> 33);
            turns += (by_ms < 0 && last_ms > 0) || (by_ms > 0 && last_ms < 0);
            if (by_ms) last_ms = by_ms;
        }
        assert_in_range(turns, 0, 1);
    }
}

/* There may be more of them than voters. An observer itself goes by the voters, too. */
static void observers_tell_nobody_the_time(void **state)
{
    (void)state;
    struct node *node = begin(1);
    add_observers(node, 2);
    hear(node, 2, DAY, 2);
    hear(node, 3, DAY, 2);
    look(node, 10);
    assert_true(node->time.clock.known && !node->time.clock.wrong &&
                wall_clocks_correct_ms(node) == fake_true_ms());
    assert_true(node->cluster.peer_infos.slots[1].clock.wrong &&
                node->cluster.peer_infos.slots[2].clock.wrong);
    fake.raft.config.members[0].membership = RAFT_OBSERVER;
    fake.raft.config.members[1].membership = RAFT_VOTER;
    look(node, 10);
    assert_true(node->time.clock.known && node->time.clock.wrong);
    assert_true(wall_clocks_correct_ms(node) == fake_true_ms() + DAY);
}

static void most_that_are_corrected_move_it_though_one_is_gone(void **state)
{
    (void)state;
    struct node *node = begin(3);
    node->time.entries.paced_at_ms = fake.clock.now_ms;
    set_ms = fake.clock.ahead_ms = DAY;
    hear(node, 2, 0, 2);
    look(node, 10);
    assert_true(wall_clocks_correct_ms(node) == fake_true_ms() + DAY);
    fake.clock.ahead_ms = 0;
    look(node, 10);
    assert_true(wall_clocks_correct_ms(node) == fake_true_ms());
}

/* All were stopped for a day: the newest entry is that old. */
static void the_time_before_a_start_counts_for_nobody(void **state)
{
    (void)state;
    struct node *node = begin(5);
    set_ms = 0 - DAY;
    hear(node, 2, 0, 2);
    hear(node, 3, 0 - 2 * DAY, 2);
    look(node, 10);
    assert_true(wall_clocks_correct_ms(node) == fake_true_ms());
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_clock_in_the_middle_is_right),
        cmocka_unit_test(a_clock_that_jumps_within_a_turn_moves_nobody),
        cmocka_unit_test(who_hears_no_clock_in_time_does_not_trust_its_own),
        cmocka_unit_test(who_never_heard_one_goes_by_its_own_after_a_while),
        cmocka_unit_test(the_time_stays_whoever_is_heard),
        cmocka_unit_test(observers_tell_nobody_the_time),
        cmocka_unit_test(most_that_are_corrected_move_it_though_one_is_gone),
        cmocka_unit_test(the_time_before_a_start_counts_for_nobody),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
