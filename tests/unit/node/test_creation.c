// links: node_fake
/* A whole node with an empty data directory creates a cluster only when the rule allows it. The test plays its peers. */
#include "coord/primitive/cluster.h"
#include "coordd/config/config_node.h"
#include "coordd/process/log.h"
#include "storage/first_index.h"
#include "tests/support/calls.h"
#include "tests/unit/storage/storage_test.h"
#include "tests/unit/node/fake/node.h"

enum { TURN_MS = 100, LAPSE_MS = 10000, LONG_MS = 3 * LAPSE_MS };
enum peer_state { DOWN, EMPTY, CREATING, MEMBER };
enum request { WITHOUT_REQUEST, WITH_REQUEST, WITH_ONLY_WAIT };

#define LIST "n1=127.0.0.1:1,n2=127.0.0.1:2,n3=127.0.0.1:3"

static struct node *node;             /* n2 */
static enum peer_state lower, higher; /* n1 and n3, whose IDs are 1 and 3 */

static struct peer_link_state link_state(const struct peers *peers, uint64_t to)
{
    (void)peers;
    return (struct peer_link_state){.up = (to == 1 && lower != DOWN) || (to == 3 && higher != DOWN)};
}

static int set_up(void **state)
{
    fake_reset();
    fake.clock.turn_ms = TURN_MS;
    fake.network.link_state = link_state;
    lower = higher = EMPTY;
    *state = temporary_directory();
    return 0;
}

static int tear_down(void **state)
{
    fake_node_stop(node);
    remove_tree(*state);
    free(*state);
    return 0;
}

static void start(const char *directory, const char *initial_cluster)
{
    char error[512] = "";
    struct node_settings settings = config_node_defaults();
    settings.data_dir = directory;
    settings.name = "n2";
    settings.initial_cluster = initial_cluster;
    settings.peer_listen = initial_cluster ? "127.0.0.1:0" : NULL;
    settings.mailbox = mailbox_new();
    node = node_open(&settings, error, sizeof error);
    if (!node) fail_msg("%s", error);
}

/* The peer greets, and reports what it holds. */
static void add_frames(struct peer_frame_chain *frames, uint64_t id, enum peer_state peer)
{
    if (peer == DOWN) return;
    struct buffer body = {0};
    struct peer_frame *pair = arena_alloc(&fake.arena, 2 * sizeof *pair);
    wire_encode(WIRE_RESTORED,
                &(struct wire_restored){.first_index = peer == CREATING, .names = SLICE("n1,n2,n3,")}, &body);
    pair[0] = pair[1] = (struct peer_frame){.from = id, .cluster = peer == MEMBER ? 77 : 0, .process = 1};
    pair[0].greeting = pair[0].is_at_named_address = true;
    pair[0].name = id == 1 ? "n1" : "n3";
    pair[1].body = arena_copy(&fake.arena, buffer_slice(&body));
    buffer_free(&body);
    CHAIN_APPEND(frames, &pair[0], link);
    if (peer != MEMBER) CHAIN_APPEND(frames, &pair[1], link);
}

/* Returns whether the node has created a cluster within this time. */
static bool creates_within(uint64_t duration_ms, enum request request)
{
    for (uint64_t end_ms = fake.clock.now_ms + duration_ms; !node->raft && fake.clock.now_ms < end_ms;) {
        struct peer_frame_chain frames = {0};
        add_frames(&frames, 1, lower);
        add_frames(&frames, 3, higher);
        fake.network.arrived = frames.first;
        fake.network.count = 0;
        if (request != WITHOUT_REQUEST) {
            struct call *call = call_new();
            call->request =
                (struct call_request){.operation = operation_cluster_init,
                                      .args = arena_alloc(&call->arena, operation_cluster_init->args->size),
                                      .arrived_ms = fake.clock.now_ms};
            ((struct cluster_init_args *)call->request.args)->only_wait = request == WITH_ONLY_WAIT;
            mailbox_submit(node->settings.mailbox, one_call(call));
        }
        node_turn(node);
    }
    return node->raft;
}

/* The last request has arrived in the turn of the creation, and waits for the check for foreign peers. */
static void expect_creation(void)
{
    assert_true(creates_within(LONG_MS, WITH_REQUEST));
    assert_int_equal(node->apply.index, first_index_at(fake_true_ms()));
    assert_int_equal(raft_config_in_force(node->raft)->member_count, 1);
    fake.network.arrived = NULL;
    for (int i = 0; i < 20; i++) node_turn(node);
}

static void only_a_request_creates_a_cluster(void **state)
{
    start(*state, LIST);
    assert_false(creates_within(LONG_MS, WITHOUT_REQUEST));
    assert_false(creates_within(LONG_MS, WITH_ONLY_WAIT));
    expect_creation();
}

static void a_request_waits_for_every_listed_node(void **state)
{
    start(*state, LIST);
    higher = DOWN;
    assert_false(creates_within(LONG_MS, WITH_REQUEST));
    assert_int_equal(fake.delivered.last->response.outcome, OUTCOME_STARTING);
    higher = EMPTY;
    expect_creation();
}

static void an_abandoned_request_lapses(void **state)
{
    start(*state, LIST);
    higher = DOWN;
    assert_false(creates_within(LONG_MS, WITH_REQUEST));
    assert_false(creates_within(LAPSE_MS, WITHOUT_REQUEST));
    higher = EMPTY;
    assert_false(creates_within(LONG_MS, WITHOUT_REQUEST));
    expect_creation();
}

static void a_request_creates_nothing_while_another_node_has_one(void **state)
{
    start(*state, LIST);
    lower = CREATING;
    assert_false(creates_within(LONG_MS, WITH_REQUEST));
    lower = higher = DOWN;
    assert_false(creates_within(LAPSE_MS, WITH_REQUEST));
    lower = EMPTY;
    higher = CREATING;
    assert_false(creates_within(LONG_MS, WITH_REQUEST));
    higher = EMPTY;
    expect_creation();
}

static void a_request_creates_nothing_beside_a_cluster(void **state)
{
    start(*state, LIST);
    higher = MEMBER;
    assert_false(creates_within(LONG_MS, WITH_REQUEST));
}

/* The directory may be a copy from the time before init. Two such nodes would elect a leader that has no log. */
static void a_voter_without_a_log_takes_its_members_only_from_the_leader(void **state)
{
    start(*state, LIST);
    struct raft_config config = {.member_count = 1};
    config.members[0] =
        (struct raft_member){.node = node->identity.node, .membership = RAFT_VOTER, .name = "n2"};
    struct buffer encoded = {0}, body = {0};
    raft_config_encode(&config, &encoded);
    wire_encode(WIRE_FOUNDED, &(struct wire_founded){.cluster = 77, .config = buffer_slice(&encoded)}, &body);
    fake.network.arrived = &(struct peer_frame){.from = 1, .cluster = 77, .body = buffer_slice(&body)};
    node_turn(node);
    fake.network.arrived = NULL;
    buffer_free(&encoded);
    buffer_free(&body);
    assert_non_null(node->raft);
    assert_int_equal(raft_config_in_force(node->raft)->member_count, 0);
}

static void a_node_without_peers_waits_only_for_its_clock(void **state)
{
    fake.clock.ahead_ms = 0 - FAKE_EPOCH_MS;
    lower = higher = DOWN;
    start(*state, NULL);
    assert_false(creates_within(LONG_MS, WITHOUT_REQUEST));
    fake.clock.ahead_ms = 0;
    assert_true(creates_within(TURN_MS, WITHOUT_REQUEST));
    assert_int_equal(node->apply.index, first_index_at(fake_true_ms()));
}

static void a_request_waits_for_the_clock(void **state)
{
    fake.clock.ahead_ms = 0 - FAKE_EPOCH_MS;
    start(*state, LIST);
    assert_false(creates_within(LONG_MS, WITH_REQUEST));
    fake.clock.ahead_ms = 0;
    expect_creation();
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    log_configure("error", "text");
    const struct CMUnitTest tests[] = {
        TEST(only_a_request_creates_a_cluster),
        TEST(a_request_waits_for_every_listed_node),
        TEST(an_abandoned_request_lapses),
        TEST(a_request_creates_nothing_while_another_node_has_one),
        TEST(a_request_creates_nothing_beside_a_cluster),
        TEST(a_voter_without_a_log_takes_its_members_only_from_the_leader),
        TEST(a_node_without_peers_waits_only_for_its_clock),
        TEST(a_request_waits_for_the_clock),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
