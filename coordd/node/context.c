/* See context.h. */
#include "coordd/node/context.h"

#include "base/min_max.h"
#include "coord/level.h"
#include "coord/wall_time.h"
#include "coordd/process/clock.h"
#include "coordd/node/request/pending.h"
#include "coordd/peers/peers.h"
#include "coordd/watch/watch.h"

void node_begin_turn(struct node *node, uint64_t now_ms)
{
    node->now_ms = now_ms;
    node->run_again = node->crowded = false;
}

void node_begin_step(struct node *node)
{
    node->saved_ms = node->now_ms;
    arena_reset(&node->turn);
}

void node_set_time(struct node *node, uint64_t now_ms)
{
    node->now_ms = now_ms;
}

void node_refresh_clock(struct node *node)
{
    node->saved_ms = boottime_ms();
    pending_clock(node->pending, node->leases, node->saved_ms);
}

void node_refresh_status(struct node *node)
{
    node->status = raft_status(node->raft);
}

void node_state_replaced(struct node *node)
{
    node->rows = state_rows(node->contents.state);
    lease_clock_set_rows(node->leases, node->rows);
}

void node_begin_stopping(struct node *node)
{
    node->stopping = true;
    node->stopping_ms = node->now_ms;
}

void node_mark_stopped(struct node *node)
{
    node->stopped = true;
}

void node_ignore_cluster_flags(struct node *node)
{
    node->settings.join = node->settings.initial_cluster = NULL;
}

bool node_misconfigured(const struct node *node)
{
    if (node->settings.misconfigured) *node->settings.misconfigured = true;
    return false;
}

bool node_is_below_floor(const struct node *node)
{
    return node->rows && level_of(node->rows) < LEVEL_FLOOR;
}

uint64_t node_level(const struct node *node)
{
    return larger(level_of(node->rows), LEVEL_FLOOR);
}

bool node_send(struct node *node, uint64_t to, enum wire_kind kind, const void *data)
{
    node->payload.size = 0;
    if (kind == WIRE_REPORT)
        wire_encode_report(data, node_level(node), &node->payload);
    else
        wire_encode(kind, data, &node->payload);
    enum peer_lane lane = wire_is_bulk(kind, node->payload.size) ? PEER_BULK : PEER_URGENT;
    return peers_send_on(node->peers, to, lane, buffer_slice(&node->payload));
}

struct slice node_encode_args(struct node *node, const struct operation *operation, const void *args)
{
    node->payload.size = 0;
    record_encode_at(operation->args, args, node_level(node), &node->payload);
    return arena_copy(&node->turn, buffer_slice(&node->payload));
}

uint64_t node_hold_ms(const struct node *node)
{
    return 2 * node->settings.election_ms;
}

uint64_t node_open_term(const struct node *node)
{
    if (node->leader.term) return node->leader.term;
    bool follows = node->status.leader && node->status.leader != node->identity.node;
    return follows ? node->status.term : 0;
}

uint64_t node_read_time_ms(const struct node *node)
{
    uint64_t applied_ms = state_mark(node->contents.state).time_ms, now_ms = readclock_ms();
    if (now_ms) now_ms -= (uint64_t)node->time.clock.ahead_ms + wall_time_ahead_ms(node->rows);
    return now_ms > applied_ms ? now_ms : applied_ms;
}

void node_publish_state(struct node *node)
{
    struct state_mark mark = state_mark(node->contents.state);
    uint64_t ahead_ms = wall_time_ahead_ms(node->rows);
    bool awaits_quorum = node->leader.term && !node->disk.saving.blocked &&
                         node->now_ms > node->status.heard_ms + 2 * node->settings.heartbeat_ms;
    bool awaits_renewals = node->request.renewals.pause_until_ms != 0;
    const struct operation_set *suspended = &node->request.suspension.operations;
    pending_wall_time(node->pending, ahead_ms);
    watches_see(node->watches, &(struct watches_view){.rows = node->rows,
                                                      .applied = node->apply.index,
                                                      .term = mark.term,
                                                      .time_ms = mark.time_ms,
                                                      .idle_ms = node_read_time_ms(node) - mark.time_ms,
                                                      .ahead_ms = ahead_ms,
                                                      .now_ms = node->now_ms,
                                                      .latest_ms = node->saved_ms,
                                                      .no_leader_since_ms = node->leader.unknown_since_ms,
                                                      .suspended = suspended,
                                                      .awaits_quorum = awaits_quorum,
                                                      .awaits_renewals = awaits_renewals});
}

const char *node_name(const struct node *node)
{
    return node->identity.name;
}

struct peers *node_peers(const struct node *node)
{
    return node->peers;
}

const struct raft_member *node_member(const struct node *node, uint64_t id)
{
    return raft_config_member(raft_config_in_force(node->raft), id);
}

bool node_is_alone(const struct node *node)
{
    return node->raft && raft_config_in_force(node->raft)->member_count == 1 &&
           node_member(node, node->identity.node);
}

const char *node_member_name(const struct node *node, uint64_t id)
{
    const struct raft_member *member = node->raft ? node_member(node, id) : NULL;
    return member ? member->name : "";
}
