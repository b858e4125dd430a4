/* See link_window.h. */
#include "coordd/node/request/writes/link_window.h"

#include "api/call/release.h"
#include "base/min_max.h"
#include "coordd/node/context.h"
#include "coordd/peers/peers.h"

enum {
    LARGE_BYTES = LINK_WINDOW_MIN / 2, /* The flight of less data shows only the latency. */
    BAD_DELAY_MS = 1000,
    BAD_CROSSING_MS = 2 * LINK_QUEUE_MS, /* A shorter delay counts if the measured rates explain it. */
    QUEUE_MARGIN = 3,
    GROWTH_MAX = 4,
    COMMIT_FLUSHES = 3 /* An entry may also wait for a flush in progress, on two nodes. */
};

static uint64_t crossing_ms(const struct node *node, uint64_t from, uint64_t to, uint64_t bytes)
{
    uint64_t rate = link_rates_of(node, from, to);
    if (!rate) return 0;
    bytes += from == node->identity.node ? peers_traffic(node->peers, to).queued_bytes
                                         : peer_info_link(node, from, to)->queued_bytes;
    return larger(bytes * 1000 / rate, 1);
}

uint64_t link_window_forecast_ms(const struct node *node, uint64_t bytes)
{
    uint64_t self = node->identity.node, leader = node->status.leader;
    if (!leader) return 0;
    return crossing_ms(node, self, leader, bytes) +
           larger(crossing_ms(node, leader, self, bytes),
                  distance_to_quorum(node, leader, crossing_ms, bytes));
}

static uint64_t trip_ms(const struct node *node, uint64_t from, uint64_t to, uint64_t bytes)
{
    (void)bytes;
    return from == to ? 0 : distance_current_ms(node, from, to);
}

/* Returns how long a command of this node takes if the links are empty. */
static uint64_t undisturbed_ms(const struct node *node)
{
    uint64_t leader = node->status.leader, flush_ms = node->disk.saving.flush_us / 1000;
    const struct raft_config *config = raft_config_in_force(node->raft);
    for (size_t i = 0; i < config->member_count; i++)
        flush_ms = larger(flush_ms, peer_info_of(node, config->members[i].node).flush_ms);
    return trip_ms(node, node->identity.node, leader, 0) + distance_to_quorum(node, leader, trip_ms, 0) +
           COMMIT_FLUSHES * flush_ms;
}

static size_t initial_bytes(const struct node *node)
{
    if (node_is_alone(node)) return 0;
    size_t members = larger(raft_config_in_force(node->raft)->member_count, 1);
    return larger(LINK_WINDOWS_INITIAL / members, LINK_WINDOW_MIN);
}

void link_window_refresh(struct node *node)
{
    struct link_window *window = &node->request.link_window;
    if (node->now_ms < window->expires_ms) return;
    window->previous_ms = window->expected_ms = 0;
    admission_set_link(node, initial_bytes(node));
}

void link_window_applied(struct node *node, const struct ticket *ticket)
{
    struct link_window *window = &node->request.link_window;
    uint64_t flight_ms = larger(node->now_ms - ticket->admitted_ms, 1);
    if (flight_ms > BAD_CROSSING_MS && link_window_forecast_ms(node, ticket->flight_bytes) > BAD_CROSSING_MS)
        window->hindered_ms = node->now_ms;
    if (ticket->flight_bytes < LARGE_BYTES) return;
    window->flight_bytes = ticket->flight_bytes;
    window->flight_ms = flight_ms;
    window->total_ms = node->now_ms - ticket->requested_ms;
}

/* Without a slow link, a delay has another cause, and the window keeps growing. It stops only at a bad delay, because a
 * proxy can hide a queue. */
void link_window_sample(struct node *node)
{
    struct link_window *window = &node->request.link_window;
    uint64_t bytes = window->flight_bytes, flight_ms = window->flight_ms;
    window->flight_bytes = 0;
    if (!bytes || !node->status.leader || node_is_alone(node)) return;
    bool is_slow = link_window_forecast_ms(node, 0) > 0;
    uint64_t base_ms = undisturbed_ms(node), limit_ms = base_ms + (is_slow ? LINK_QUEUE_MS : BAD_DELAY_MS);
    uint64_t current = node->request.admission.link_window_bytes;
    uint64_t fitting = larger(bytes * (base_ms + LINK_QUEUE_MS) / flight_ms, lesser(bytes, current) * 5 / 4);
    fitting = lesser(fitting, lesser(bytes * limit_ms / flight_ms, GROWTH_MAX * bytes));
    /* A quick flight may not have used the whole window. */
    if (flight_ms > limit_ms || fitting > current)
        admission_set_link(node, lesser(larger(fitting, LINK_WINDOW_MIN), LINK_WINDOW_MAX));
    uint64_t usual_ms = lesser(flight_ms, window->previous_ms); /* One long flight may be a pause. */
    window->expected_ms = 2 * usual_ms - lesser(usual_ms, base_ms);
    window->previous_ms = flight_ms;
    window->expires_ms = node->now_ms + flight_ms + CALL_TIMEOUT_MS;
    if (window->total_ms > base_ms + BAD_DELAY_MS) window->hindered_ms = node->now_ms;
}

/* The reports of the queues are up to a second old, and other nodes add to them meanwhile. A large command therefore
 * needs a margin, which also keeps the queues short for the small ones. One that has waited long for the window competes
 * with many others, and will not be quicker than the last of them. */
static bool would_time_out(const struct node *node, const struct call *call, uint64_t bytes)
{
    uint64_t ms = link_window_forecast_ms(node, bytes);
    uint64_t waited_ms = node->now_ms - lesser(call->work.arrived_ms, node->now_ms);
    if (bytes >= LARGE_BYTES) ms += QUEUE_MARGIN * link_window_forecast_ms(node, 0);
    if (bytes >= LARGE_BYTES && waited_ms > BAD_DELAY_MS)
        ms = larger(ms, node->request.link_window.expected_ms);
    return ms && waited_ms + ms > call->request.wait_ms + CALL_TIMEOUT_MS;
}

bool link_window_is_too_late(struct node *node, const struct call *call)
{
    if (!would_time_out(node, call, call->request.size) ||
        command_releases(call->work.operation, call->work.args))
        return false;
    /* A request in JSON can be several times as large as its entry. */
    node->payload.size = 0;
    record_encode(call->work.operation->args, call->work.args, &node->payload);
    return would_time_out(node, call, node->payload.size);
}
