// links: node_fake support
/* The rates of slow links, and the commands that a node rejects because of them. */
#include "coordd/node/request/writes/link_window.h"
#include "tests/unit/node/leader_world.h"

enum { STEP_MS = 500, RATE = 10000, INTERVAL_BYTES = RATE * STEP_MS / 1000, BACKLOG = 100 * RATE };

static struct node follower;

static int set_up(void **state)
{
    open_world(state);
    open_node(&follower, follower_id());
    return 0;
}

static int tear_down(void **state)
{
    close_node(&follower);
    return close_world(state);
}

/* In that time, the follower's links deliver and keep that much. Returns the rate of its link to the leader. */
static uint64_t pass_ms(uint64_t ms, uint64_t delivered_bytes, uint64_t queued_bytes)
{
    fake.network.traffic.delivered_bytes += delivered_bytes;
    fake.network.traffic.queued_bytes = queued_bytes;
    follower.now_ms += ms;
    link_rates_tick(&follower);
    return link_rates_of(&follower, follower_id(), world.leader.identity.node);
}

static uint64_t pass(size_t intervals, uint64_t delivered_bytes, uint64_t queued_bytes)
{
    uint64_t rate = 0;
    while (intervals--) rate = pass_ms(STEP_MS, delivered_bytes, queued_bytes);
    return rate;
}

static void a_pause_or_light_traffic_sets_no_rate(void **state)
{
    (void)state;
    assert_int_equal(pass(10, INTERVAL_BYTES, 100), 0);
    assert_int_equal(pass(2, INTERVAL_BYTES, BACKLOG), LINK_RATE_PENDING);
    assert_int_equal(pass(10, 0, BACKLOG), 0);
    assert_int_equal(pass(1, BACKLOG, 0), 0);
}

static void a_rate_expires_soon_however_long_the_link_was_slow(void **state)
{
    (void)state;
    assert_int_equal(pass(40, INTERVAL_BYTES, BACKLOG), RATE);
    assert_int_equal(pass(2, 100, 0), RATE);
    assert_int_equal(pass(1, 100, 0), 0);
}

static void slow_start_on_a_long_link_sets_no_rate(void **state)
{
    (void)state;
    peer_info_update_links(&follower, world.leader.identity.node, &(struct wire_links){0});
    peer_info_set_clock(&follower, 0, &(struct peer_clock){.round_trip.ms = 300});
    assert_int_equal(pass(6, INTERVAL_BYTES, BACKLOG), LINK_RATE_PENDING);
    assert_int_equal(pass(1, INTERVAL_BYTES, BACKLOG), RATE);
}

/* The leader reports its links to this follower and to the other one. */
static void report(struct cluster_link here, struct cluster_link other)
{
    here.id = follower_id();
    other.id = 1 + 2 + 3 - here.id - world.leader.identity.node;
    struct cluster_link links[] = {here, other};
    peer_info_update_links(&follower, world.leader.identity.node, &(struct wire_links){.links = {links, 2}});
}

static void only_the_links_that_a_command_needs_count(void **state)
{
    (void)state;
    struct cluster_link fast = {.connected = true, .queued_bytes = BACKLOG};
    struct cluster_link slow = {.connected = true, .queued_bytes = RATE, .bytes_per_s = RATE};
    report(fast, slow);
    assert_int_equal(link_window_forecast_ms(&follower, RATE), 0);
    report((struct cluster_link){0}, slow);
    assert_int_equal(link_window_forecast_ms(&follower, RATE), 2000);
    report(slow, fast);
    assert_int_equal(link_window_forecast_ms(&follower, RATE), 2000);
    pass(3, INTERVAL_BYTES, RATE);
    assert_int_equal(link_window_forecast_ms(&follower, RATE), 4000);
}

static bool rejects_put(int value_bytes, size_t request_bytes)
{
    struct slice words = arena_printf(&world.arena, "key=k value=%0*d", value_bytes, 0);
    struct call *call = new_call(&follower, "kv.put", (const char *)words.data);
    call->request.size = request_bytes;
    return link_window_is_too_late(&follower, call);
}

static void a_command_that_cannot_cross_in_time_is_rejected(void **state)
{
    (void)state;
    struct cluster_link link = {.connected = true, .bytes_per_s = RATE};
    report(link, link);
    assert_true(rejects_put(6 * RATE, BACKLOG));
    assert_false(rejects_put(4 * RATE, BACKLOG)); /* The size of the entry decides. */
    link.queued_bytes = RATE / 2;
    report(link, link);
    assert_true(rejects_put(4 * RATE, BACKLOG)); /* A large command needs a margin. */
    link.queued_bytes = 3 * (uint64_t)RATE;
    report(link, link);
    assert_true(rejects_put(3 * RATE, BACKLOG));
    assert_false(rejects_put(1, 1));
    link.queued_bytes = BACKLOG;
    report(link, link);
    assert_true(rejects_put(1, 1));
    assert_false(link_window_is_too_late(&follower, new_call(&follower, "lock.release", "name=a token=1")));
    struct call *waiter = new_call(&follower, "lock.acquire", "name=a ttl=1m");
    waiter->request.wait_ms = 200000;
    assert_false(link_window_is_too_late(&follower, waiter));
}

/* Sends full windows, which take a fixed time plus the time for their bytes. Returns the resulting window. */
static size_t fly(size_t count, uint64_t fixed_ms, uint64_t bytes_per_ms)
{
    while (count--) {
        link_window_refresh(&follower);
        struct ticket ticket = {.admitted_ms = follower.now_ms,
                                .flight_bytes = follower.request.admission.link_window_bytes};
        follower.now_ms += fixed_ms + ticket.flight_bytes / bytes_per_ms;
        link_window_applied(&follower, &ticket);
        link_window_sample(&follower);
    }
    return follower.request.admission.link_window_bytes;
}

static void only_a_queue_limits_the_window(void **state)
{
    (void)state;
    struct cluster_link slow = {.connected = true, .bytes_per_s = BACKLOG};
    assert_int_equal(fly(22, 400, UINT64_MAX), LINK_WINDOW_MAX);
    assert_in_range(fly(2, 0, 1000), 990000, 1010000); /* A proxy hides this queue. */
    report(slow, slow);
    assert_in_range(fly(1, 0, 1000), 990 * LINK_QUEUE_MS, 1010 * LINK_QUEUE_MS);
}

static void a_hidden_queue_rejects_late_commands_but_one_pause_does_not(void **state)
{
    (void)state;
    struct slice words = arena_printf(&world.arena, "key=k value=%0*d", LINK_WINDOW_MIN, 0);
    struct call *call = new_call(&follower, "kv.put", (const char *)words.data);
    call->request.size = LINK_WINDOW_MIN;
    fly(1, 2000, UINT64_MAX);
    assert_false(link_window_is_too_late(&follower, call));
    fly(1, 1500, UINT64_MAX);
    assert_true(link_window_is_too_late(&follower, call));
}

static void a_narrow_link_gets_longer_samples(void **state)
{
    (void)state;
    pass(1, 0, BACKLOG);
    for (int i = 0; i < 30; i++) pass_ms(LINK_RATE_INTERVAL_MS, RATE * LINK_RATE_INTERVAL_MS / 1000, BACKLOG);
    assert_int_equal(link_rates_of(&follower, follower_id(), world.leader.identity.node), RATE);
}

static void one_slow_sample_barely_changes_a_rate(void **state)
{
    (void)state;
    uint64_t rate = pass(10, 10 * (uint64_t)INTERVAL_BYTES, BACKLOG);
    assert_in_range(pass(1, INTERVAL_BYTES, BACKLOG), rate * 3 / 4, rate);
}

static void a_pause_of_the_sender_is_not_a_slow_link(void **state)
{
    (void)state;
    pass(1, 0, BACKLOG);
    pass_ms(1000 + STEP_MS, BACKLOG / 4, BACKLOG * 3 / 4);
    assert_false(rejects_put(LINK_WINDOW_MIN, LINK_WINDOW_MIN));
}

static void a_measurement_continues_only_after_a_short_gap(void **state)
{
    (void)state;
    uint64_t rate = pass(10, 10 * (uint64_t)INTERVAL_BYTES, BACKLOG);
    assert_int_equal(pass(4, 100, 0), 0);
    assert_in_range(pass(2, INTERVAL_BYTES, BACKLOG), rate * 3 / 4, rate);
    pass(8, 100, 0);
    assert_int_equal(pass(3, INTERVAL_BYTES, BACKLOG), RATE);
}

static void a_sample_begins_with_the_queue(void **state)
{
    (void)state;
    pass(1, 0, 0);
    pass_ms(LINK_RATE_INTERVAL_MS / 2, 0, BACKLOG);
    assert_int_equal(pass_ms(LINK_RATE_INTERVAL_MS, INTERVAL_BYTES, BACKLOG), LINK_RATE_PENDING);
}

/* Applies one command, which has waited for the window and has then been in flight. */
static void apply_after(uint64_t waited_ms, uint64_t flight_ms, size_t bytes)
{
    struct ticket ticket = {
        .requested_ms = follower.now_ms, .admitted_ms = follower.now_ms + waited_ms, .flight_bytes = bytes};
    follower.now_ms += waited_ms + flight_ms;
    link_window_applied(&follower, &ticket);
    link_window_sample(&follower);
}

static void a_quick_flight_neither_inflates_nor_shrinks_the_window(void **state)
{
    (void)state;
    size_t window = fly(1, 1, UINT64_MAX);
    assert_int_equal(window, 4 * LINK_WINDOWS_INITIAL / 3);
    apply_after(0, 1, LINK_WINDOW_MIN);
    assert_int_equal(follower.request.admission.link_window_bytes, window);
}

static void a_longer_route_widens_the_window_but_a_queue_in_the_network_does_not(void **state)
{
    (void)state;
    struct cluster_link link = {.connected = true, .bytes_per_s = BACKLOG, .rtt_ms = 1, .last_rtt_ms = 400};
    report(link, link);
    assert_true(fly(5, 400, UINT64_MAX) > LINK_WINDOWS_INITIAL);
    link.last_rtt_ms = 2000;
    report(link, link);
    assert_int_equal(fly(5, 2000, UINT64_MAX), LINK_WINDOW_MIN);
}

static void a_slow_disk_does_not_shrink_the_window(void **state)
{
    (void)state;
    follower.disk.saving.flush_us = 500000;
    assert_true(fly(6, 1500, UINT64_MAX) > LINK_WINDOWS_INITIAL);
}

static void delayed_writes_count_as_hindered(void **state)
{
    (void)state;
    struct cluster_link slow = {.connected = true, .bytes_per_s = RATE};
    apply_after(2000, 1, LINK_WINDOW_MIN);
    assert_true(fitness_report(&follower).hindered);
    apply_after(CALL_TIMEOUT_MS, 1000, RATE);
    assert_false(fitness_report(&follower).hindered);
    report(slow, slow);
    apply_after(0, 1000, RATE);
    assert_true(fitness_report(&follower).hindered);
    follower.now_ms += CALL_TIMEOUT_MS;
    assert_false(fitness_report(&follower).hindered);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_pause_or_light_traffic_sets_no_rate),
        TEST(a_rate_expires_soon_however_long_the_link_was_slow),
        TEST(slow_start_on_a_long_link_sets_no_rate),
        TEST(only_the_links_that_a_command_needs_count),
        TEST(a_command_that_cannot_cross_in_time_is_rejected),
        TEST(only_a_queue_limits_the_window),
        TEST(a_hidden_queue_rejects_late_commands_but_one_pause_does_not),
        TEST(a_narrow_link_gets_longer_samples),
        TEST(one_slow_sample_barely_changes_a_rate),
        TEST(a_pause_of_the_sender_is_not_a_slow_link),
        TEST(a_measurement_continues_only_after_a_short_gap),
        TEST(a_sample_begins_with_the_queue),
        TEST(a_quick_flight_neither_inflates_nor_shrinks_the_window),
        TEST(a_longer_route_widens_the_window_but_a_queue_in_the_network_does_not),
        TEST(a_slow_disk_does_not_shrink_the_window),
        TEST(delayed_writes_count_as_hindered),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
