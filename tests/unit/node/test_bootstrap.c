// links: node_fake support
/* A node outside the cluster learns where it stands, although the frame that follows a greeting can be lost. */
#include "coord/level.h"
#include "coordd/node/cluster/bootstrap.h"
#include "coordd/node/dispatch.h"
#include "tests/unit/node/leader_world.h"

enum { CLUSTER = 77, JOINER = 9, BOOTSTRAP_TURN_MS = 200 };

static struct node joiner;

static struct peer_link_state link_state(const struct peers *peers, uint64_t to)
{
    (void)peers;
    return (struct peer_link_state){.up = to == world.leader.identity.node};
}

static int open_both(void **state)
{
    char error[256];
    open_world(state);
    world.leader.identity.cluster = CLUSTER;
    // NOLINTNEXTLINE(performance-no-int-to-ptr): the cores of the test network have no names
    struct raft_config *config = (struct raft_config *)(uintptr_t)raft_config_in_force(world.leader.raft);
    for (size_t i = 0; i < config->member_count; i++)
        snprintf(config->members[i].name, sizeof config->members[i].name, "n%u", (unsigned)i + 1);
    fake.network.link_state = link_state;
    fake.clock.turn_ms = BOOTSTRAP_TURN_MS;
    fake_node_open(&joiner, JOINER);
    memcpy(joiner.identity.name, "n4", sizeof "n4");
    joiner.settings.level = LEVEL_NEWEST;
    joiner.settings.initial_cluster = "n1=127.0.0.1:7401,n4=127.0.0.3:7401";
    return !addresses_read(&joiner, error, sizeof error) ||
           !bootstrap_open(&joiner, START_JOIN, NULL, error, sizeof error);
}

static int close_both(void **state)
{
    fake_node_close(&joiner);
    return close_world(state);
}

static void run_joiner(const struct peer_frame *frame)
{
    fake.network.arrived = frame;
    assert_true(bootstrap_turn(&joiner));
}

/* Takes the newest frame of a kind off the network. Returns NULL if none has been sent. */
static const struct peer_frame *sent_by(const struct node *sender, enum wire_kind kind)
{
    const void *data = fake_take_frame(0, kind);
    struct buffer body = {0};
    if (!data) return NULL;
    wire_encode(kind, data, &body);
    struct peer_frame *frame = arena_alloc(&world.arena, sizeof *frame);
    *frame = (struct peer_frame){.from = sender->identity.node,
                                 .cluster = sender->identity.cluster,
                                 .body = arena_copy(&world.arena, buffer_slice(&body))};
    buffer_free(&body);
    return frame;
}

/* The configuration that follows the greeting is lost, so the node must ask for it. Returns its request to join, or NULL. */
static const struct wire_join *join_after_greeting(bool is_at_named_address, uint64_t sought)
{
    run_joiner(&(struct peer_frame){.from = world.leader.identity.node,
                                    .cluster = CLUSTER,
                                    .greeting = true,
                                    .is_at_named_address = is_at_named_address,
                                    .sought = sought,
                                    .name = "n1",
                                    .address = "127.0.0.1:7401"});
    assert_null(fake_take_frame(0, WIRE_JOIN)); /* The greeting might come from an unrelated cluster. */
    for (int turns = 0; turns < 10; turns++) {
        dispatch_frames(&world.leader, sent_by(&joiner, WIRE_FOUNDING));
        run_joiner(sent_by(&world.leader, WIRE_FOUNDED));
    }
    return fake_take_frame(0, WIRE_JOIN);
}

static void a_node_joins_although_the_configuration_after_the_greeting_is_lost(void **state)
{
    (void)state;
    const struct wire_join *join = join_after_greeting(true, 0);
    assert_non_null(join);
    assert_true(slice_is(join->name, "n4"));
}

static void a_dialed_node_joins_only_in_the_place_of_the_member_of_its_name(void **state)
{
    (void)state;
    // NOLINTNEXTLINE(performance-no-int-to-ptr): the cores of the test network have no addresses
    struct raft_member *member = (struct raft_member *)(uintptr_t)node_member(&world.leader, follower_id());
    snprintf(member->address, sizeof member->address, "%s", peers_address(NULL));
    assert_null(join_after_greeting(false, member->node));
    memcpy(joiner.identity.name, member->name, sizeof member->name);
    assert_null(join_after_greeting(false, JOINER + 1));
    member->address[0]++;
    assert_null(join_after_greeting(false, member->node));
    member->address[0]--;
    assert_non_null(join_after_greeting(false, member->node));
}

static void report_level(uint64_t from, uint64_t cluster)
{
    struct node sender = {.identity = {.node = from, .cluster = cluster}};
    node_send(&sender, world.leader.identity.node, WIRE_ABOUT, &(struct wire_about){.level = LEVEL_NEWEST});
    dispatch_frames(&world.leader, sent_by(&sender, WIRE_ABOUT));
}

/* A learner or an observer never requests votes, and may be too far behind to find its removal in the log. */
static void a_removed_node_is_notified_again_while_its_link_stays_up(void **state)
{
    (void)state;
    report_level(follower_id(), CLUSTER);
    report_level(JOINER, 0);
    assert_null(fake_take_frame(0, WIRE_REMOVED));
    report_level(JOINER, CLUSTER);
    assert_non_null(fake_take_frame(0, WIRE_REMOVED));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, open_both, close_both)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_node_joins_although_the_configuration_after_the_greeting_is_lost),
        TEST(a_dialed_node_joins_only_in_the_place_of_the_member_of_its_name),
        TEST(a_removed_node_is_notified_again_while_its_link_stays_up),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
