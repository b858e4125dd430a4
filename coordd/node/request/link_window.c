/* See link_window.h. */
#include "coordd/node/request/link_window.h"

#include "api/call/release.h"
#include "base/check.h"
#include "base/min_max.h"
#include "coordd/node/cluster/distance.h"
#include "coordd/node/context.h"
#include "coordd/node/request/link_forecast.h"

enum {
    SAMPLE_BYTES_MIN = LINK_WINDOW_MIN / 2, /* Less data measures the latency and not the rate. */
    QUEUE_MARGIN = 3,
    GROWTH_MAX = 4,
    SLOW_SAMPLES = 2,   /* One slow flight may be a pause or an election, which must not reject a burst. */
    SLOW_FOR_MS = 1000, /* Nor must a few slow flushes or turns. */
    COMMIT_FLUSHES = 3, /* An entry may also wait for a flush in progress, on two nodes. */
    REMEMBER_MS = CALL_TIMEOUT_MS
};

static bool is_saturated(const struct link_window *window)
{
    return window->slow_count >= SLOW_SAMPLES && window->slow_ms >= SLOW_FOR_MS;
}

static void publish(struct node *node)
{
    const struct link_window *window = &node->request.link_window;
    CHECK(window->bytes >= LINK_WINDOW_MIN && window->bytes <= LINK_WINDOW_MAX);
    admission_set_link(node, window->bytes, is_saturated(window) ? window->bytes_per_s : 0);
}

void link_window_refresh(struct node *node)
{
    struct link_window *window = &node->request.link_window;
    if (node_is_alone(node)) {
        window->bytes = window->slow_count = 0;
        admission_set_link(node, 0, 0);
    } else if (!window->bytes || node->now_ms >= window->sampled_ms + window->flight_ms + REMEMBER_MS) {
        window->bytes = LINK_WINDOW_INITIAL;
        window->slow_count = 0;
        publish(node);
    }
}

struct link_mark link_window_mark(const struct node *node)
{
    return (struct link_mark){node->request.link_window.delivered_bytes, node->now_ms};
}

/* Returns how long a command of this node takes if the links are empty. */
static uint64_t undisturbed_ms(const struct node *node)
{
    uint64_t flush_ms = node->disk.saving.flush_us / 1000,
             quorum_ms = distance_placement(node, node->identity.node).quorum_ms;
    uint64_t leader_ms = node->leader.term ? 0 : distance_to_peer_ms(node, node->status.leader);
    const struct raft_config *config = raft_config_in_force(node->raft);
    for (size_t i = 0; i < config->member_count; i++)
        flush_ms = larger(flush_ms, peer_info_of(node, config->members[i].node).flush_ms);
    return leader_ms + larger(leader_ms, quorum_ms) + COMMIT_FLUSHES * flush_ms;
}

static void take_sample(struct link_window *window, uint64_t bytes, uint64_t flight_ms, uint64_t base_ms)
{
    uint64_t target_ms = base_ms + LINK_QUEUE_MS, bytes_per_s = bytes * 1000 / flight_ms + 1;
    uint64_t fitting = lesser(bytes * target_ms / flight_ms, GROWTH_MAX * bytes);
    bool filled = bytes >= window->bytes;
    /* A quick flight may not have used the whole window. */
    if (flight_ms > target_ms || fitting > window->bytes)
        window->bytes = lesser(larger(fitting, LINK_WINDOW_MIN), LINK_WINDOW_MAX);
    window->bytes_per_s =
        window->slow_count ? larger(bytes_per_s, (window->bytes_per_s + bytes_per_s) / 2) : bytes_per_s;
    /* A flight that did not fill the window shows how much the clients sent, and not what the links carry. */
    if (flight_ms <= base_ms + LINK_QUEUE_MS / 2) {
        window->slow_count = 0;
    } else if (filled) {
        window->slow_ms = flight_ms + (window->slow_count ? window->slow_ms : 0);
        window->slow_count++;
    }
    window->flight_ms = flight_ms;
}

void link_window_applied(struct node *node, struct link_mark mark, size_t bytes)
{
    struct link_window *window = &node->request.link_window;
    CHECK(mark.delivered_bytes <= window->delivered_bytes);
    window->delivered_bytes += bytes;
    window->newest = mark;
    window->applied_ms = node->now_ms;
}

/* Samples do not overlap, so each one reflects the window that the previous one has set. Of the commands that
 * were sent together, only the last one shows the rate. */
void link_window_sample(struct node *node)
{
    struct link_window *window = &node->request.link_window;
    const struct proposal *next = node->request.proposals.sent.first;
    struct link_mark mark = window->newest;
    uint64_t carried = window->delivered_bytes - mark.delivered_bytes;
    if (!window->bytes || carried < SAMPLE_BYTES_MIN || mark.delivered_bytes < window->sampled_bytes) return;
    if (next && next->mark.sent_ms == mark.sent_ms) return;
    take_sample(window, carried, larger(window->applied_ms - mark.sent_ms, 1), undisturbed_ms(node));
    window->sampled_bytes = window->delivered_bytes;
    window->sampled_ms = window->applied_ms;
    publish(node);
}

static uint64_t deadline_ms(const struct call *call)
{
    return call->work.arrived_ms + call->request.wait_ms + CALL_TIMEOUT_MS;
}

/* The reports of the queues are up to a second old, and other nodes add to them meanwhile. A large command therefore
 * needs a margin, which also keeps the queues short for the small ones. */
static bool exceeds_forecast(struct node *node, const struct call *call)
{
    if (link_forecast_ms(node, call->request.size) <= LINK_QUEUE_MS) return false;
    /* A request in JSON can be several times as large as its entry. */
    node->payload.size = 0;
    record_encode(call->work.operation->args, call->work.args, &node->payload);
    size_t bytes = node->payload.size;
    uint64_t ms = link_forecast_ms(node, bytes);
    if (bytes >= SAMPLE_BYTES_MIN) ms += QUEUE_MARGIN * link_forecast_ms(node, 0);
    return node->now_ms + undisturbed_ms(node) + ms > deadline_ms(call);
}

/* A command that has hardly waited is sent, because a retry would have no better chance. */
static bool exceeds_last_flight(const struct node *node, const struct call *call)
{
    const struct link_window *window = &node->request.link_window;
    if (!is_saturated(window) || call->request.size < SAMPLE_BYTES_MIN) return false;
    return node->now_ms > call->work.arrived_ms + LINK_QUEUE_MS &&
           node->now_ms + window->flight_ms * 3 / 2 > deadline_ms(call);
}

bool link_window_is_too_late(struct node *node, const struct call *call)
{
    return (exceeds_forecast(node, call) || exceeds_last_flight(node, call)) &&
           !command_releases(call->work.operation, call->work.args);
}
