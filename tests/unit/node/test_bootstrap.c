// links: daemon support -Wl,--allow-multiple-definition
/* A node outside the cluster learns where it stands, although the frame that follows a greeting can be lost. */
#include "coord/level.h"
#include "coordd/node/cluster/addresses.h"
#include "coordd/node/cluster/bootstrap.h"
#include "coordd/node/dispatch.h"
#include "coordd/node/view.h"
#include "tests/unit/node/leader_world.h"

enum { CLUSTER = 77, JOINER = 9, BOOTSTRAP_TURN_MS = 200 };

static struct node joiner;
static const struct peer_frame *arrived;

/* --- replacements for the joining node's links, clock and mailbox --- */

void peers_follow(struct peers *peers, const struct peers_target *targets, size_t count)
{
    (void)peers, (void)targets, (void)count;
}

void peers_wait(struct peers *peers, uint64_t until_ms)
{
    (void)peers, (void)until_ms;
}

void peers_flush(struct peers *peers)
{
    (void)peers;
}

const struct peer_frame *peers_take(struct peers *peers)
{
    (void)peers;
    return arrived;
}

struct peer_link_state peers_state(const struct peers *peers, uint64_t node)
{
    (void)peers;
    return (struct peer_link_state){.up = node == world.leader.identity.node};
}

const char *peers_address(const struct peers *peers)
{
    (void)peers;
    return "127.0.0.3:7401";
}

uint64_t boottime_ms(void)
{
    return joiner.now_ms + BOOTSTRAP_TURN_MS;
}

struct mail mailbox_take(struct mailbox *mailbox, size_t large_bytes)
{
    (void)mailbox, (void)large_bytes;
    return (struct mail){0};
}

DISABLE_TASK(view_publish_without_cluster)
DISABLE_TASK(leadership_refresh)

void reports_send(struct node *node, uint64_t to)
{
    (void)node, (void)to;
}

/* --- the two nodes --- */

static int open_both(void **state)
{
    char error[256];
    open_world(state);
    world.leader.identity.cluster = CLUSTER;
    // NOLINTNEXTLINE(performance-no-int-to-ptr): the cores of the test network have no names
    struct raft_config *config = (struct raft_config *)(uintptr_t)raft_config_in_force(world.leader.raft);
    for (size_t i = 0; i < config->member_count; i++)
        snprintf(config->members[i].name, sizeof config->members[i].name, "n%u", (unsigned)i + 1);
    joiner = (struct node){.identity = {.node = JOINER, .name = "n4"}, .now_ms = 100000};
    joiner.settings.level = LEVEL_NEWEST;
    joiner.settings.initial_cluster = "n1=127.0.0.1:7401,n4=127.0.0.3:7401";
    joiner.pending = pending_new();
    return !addresses_read(&joiner, error, sizeof error) ||
           !bootstrap_open(&joiner, NULL, error, sizeof error);
}

static int close_both(void **state)
{
    bootstrap_close(&joiner);
    pending_free(joiner.pending);
    arena_free(&joiner.turn);
    buffer_free(&joiner.payload);
    return close_world(state);
}

static void run_joiner(const struct peer_frame *frame)
{
    arrived = frame;
    assert_true(bootstrap_turn(&joiner));
}

/* Takes the newest frame of a kind off the network. Returns NULL if none has been sent. */
static const struct peer_frame *sent_by(const struct node *sender, enum wire_kind kind)
{
    if (!world.sent[kind].size) return NULL;
    uint8_t *body = arena_alloc(&world.arena, 1 + world.sent[kind].size);
    body[0] = (uint8_t)kind;
    memcpy(body + 1, world.sent[kind].data, world.sent[kind].size);
    struct peer_frame *frame = arena_alloc(&world.arena, sizeof *frame);
    *frame = (struct peer_frame){.from = sender->identity.node,
                                 .cluster = sender->identity.cluster,
                                 .body = slice_of(body, 1 + world.sent[kind].size)};
    world.sent[kind] = (struct slice){0};
    return frame;
}

/* A recovered node stops probing its peers when the first of them joins. That closes the link on which it has
 * just sent its configuration to the second one, while the link in the other direction stays up. */
static void a_node_joins_although_the_configuration_after_the_greeting_is_lost(void **state)
{
    (void)state;
    run_joiner(&(struct peer_frame){.from = world.leader.identity.node,
                                    .cluster = CLUSTER,
                                    .greeting = true,
                                    .name = "n1",
                                    .address = "127.0.0.1:7401",
                                    .level = LEVEL_NEWEST});
    assert_null(take_frame(WIRE_JOIN)); /* The greeting might come from an unrelated cluster. */
    for (int turns = 0; turns < 10; turns++) {
        dispatch_frames(&world.leader, sent_by(&joiner, WIRE_FOUNDING));
        run_joiner(sent_by(&world.leader, WIRE_FOUNDED));
    }
    const struct wire_join *join = take_frame(WIRE_JOIN);
    assert_non_null(join);
    assert_true(slice_is(join->name, "n4"));
}

static void a_node_that_is_limited_to_the_oldest_level_asks_again_too(void **state)
{
    joiner.settings.level = LEVEL_OLDEST;
    a_node_joins_although_the_configuration_after_the_greeting_is_lost(state);
}

static void report_level(uint64_t from, uint64_t cluster)
{
    struct node sender = {.identity = {.node = from, .cluster = cluster}};
    node_send(&sender, world.leader.identity.node, WIRE_ABOUT, &(struct wire_about){.level = LEVEL_NEWEST});
    dispatch_frames(&world.leader, sent_by(&sender, WIRE_ABOUT));
    buffer_free(&sender.payload);
}

/* A learner or an observer never requests votes, and may be too far behind to find its removal in the log. */
static void a_removed_node_is_notified_again_while_its_link_stays_up(void **state)
{
    (void)state;
    report_level(follower_id(), CLUSTER);
    report_level(JOINER, 0);
    assert_null(take_frame(WIRE_REMOVED));
    report_level(JOINER, CLUSTER);
    assert_non_null(take_frame(WIRE_REMOVED));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, open_both, close_both)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_node_joins_although_the_configuration_after_the_greeting_is_lost),
        TEST(a_node_that_is_limited_to_the_oldest_level_asks_again_too),
        TEST(a_removed_node_is_notified_again_while_its_link_stays_up),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
