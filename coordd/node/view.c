/* See view.h. */
#include "coordd/node/view.h"

#include "api/metrics/figures.h"
#include "base/resource.h"
#include "coord/lease/lease_clock.h"
#include "coord/primitive/kv/kv_revision.h"
#include "coord/wall_time.h"
#include "coordd/node/cluster/members.h"
#include "coordd/node/cluster/peer_info.h"
#include "coordd/node/context.h"
#include "coordd/node/leader/lease_capacity.h"
#include "coordd/node/request/pending.h"
#include "coordd/peers/peers.h"
#include "coordd/watch/watch.h"

#include <stdio.h>

static const char *role(const struct node *node)
{
    static const char *const roles[] = {"follower", "candidate", "candidate", "leader"};
    const struct raft_member *self = node_member(node, node->identity.node);
    if (self && self->membership == RAFT_VOTER) return roles[node->status.role];
    return self && self->membership == RAFT_OBSERVER ? "observer" : "learner";
}

static void set_watch_counts(const struct node *node, struct node_view *view)
{
    struct watches_counts counts = watches_counts(node->watches);
    view->watches = counts.streams;
    view->watches_behind = counts.streams - counts.live;
    view->requests_kept = counts.kept;
    view->watches_reset = counts.resets;
}

static void set_full_members(const struct node *node, struct node_view *view)
{
    _Static_assert((int)VIEW_MEMBERS_MAX == (int)RAFT_MEMBERS_MAX, "the view must hold every member");
    const struct raft_config *config = raft_config_in_force(node->raft);
    size_t count = 0;
    memset(view->full_members, 0, sizeof view->full_members);
    for (size_t i = 0; i < config->member_count; i++) {
        uint64_t id = config->members[i].node;
        if (peer_info_is_full(node, id)) view->full_members[count++] = id;
    }
}

/* These queues and buffers know their own sizes, which reach the accounts once in each turn. */
static void update_accounts(const struct node *node)
{
    size_t writes = 0;
    for (size_t i = 0; i < LANES; i++) writes += node->request.admission.lanes[i].waiting.count;
    resource_set_used(RESOURCE_WRITE_QUEUE, writes);
    resource_set_used(RESOURCE_READ_QUEUE, node->request.reads.queue.count);
    resource_set_used(RESOURCE_LEASES, lease_capacity_used(node));
    resource_set_used(RESOURCE_PROPOSALS, node->request.proposals.count);
    resource_set_used(RESOURCE_JWT_CHECKS, node->request.jwt_callers.queued);
    resource_set_used(RESOURCE_WRITE_BUFFERS, state_buffer_bytes(node->contents.state));
}

void view_publish(struct node *node)
{
    struct node_view *view = &node->view;
    set_watch_counts(node, view);
    node_refresh_status(node);
    const struct raft_status *status = &node->status;
    view->phase = node->stopping                            ? NODE_STOPPING
                  : node->request.session.id || view->ready ? NODE_RUNNING
                  : view->phase == NODE_RUNNING             ? NODE_RUNNING
                                                            : NODE_STARTING;
    view->role = role(node);
    view->heartbeat_ms = node->settings.heartbeat_ms;
    const char *leader = node_member_name(node, status->leader);
    if (strcmp(view->leader, leader) != 0) snprintf(view->leader, sizeof view->leader, "%s", leader);
    view->cluster = node->identity.cluster;
    view->member_id = node->identity.node;
    view->leader_id = status->leader;
    if (status->leader && status->term != view->leader_term) {
        view->leader_changes++;
        view->leader_term = status->term;
    }
    members_count_voters(node, &view->voters, &view->voters_connected);
    view->level = node->cluster.levels.cluster;
    view->term = status->term;
    view->commit = status->commit;
    view->applied = node->apply.index;
    if (node->rows && *peer_info_etcd_url(node, node->identity.node))
        view->key_revision = kv_revision(node->rows, node->apply.index);
    view->last_index = status->last_index;
    view->leases = lease_clock_total(node->leases);
    view->waiters = pending_waiting(node->pending);
    view->log_bytes = raftlog_bytes(node->contents.log);
    view->state_rows_dirty = state_dirty(node->contents.state);
    update_accounts(node);
    set_full_members(node, view);
    view->access_on = node->request.authorization.on;
    view->any_access_on = view->access_on || node->request.authorization.on_for_etcd;
    view->turn_ms = node->now_ms;
    view->clock_off_entries_ms = (uint64_t)node->time.clock.ahead_ms + wall_time_ahead_ms(node->rows);
    view->certificate_ends_ms = peers_certificate_ends_ms(node->peers);
    if (node->rows) health_tick(node);
    for (enum client_port port = PORT_HTTP; port < CLIENT_PORTS; port++)
        view->withheld[port] = node->request.open_ports.gaps[port].withheld;
    view->zookeeper_closed_since_start = node->request.open_ports.gaps[PORT_ZOOKEEPER].closed_since_start;
    view->figures = node->settings.figures;
    if (view->figures && node->rows)
        figures_look(view->figures, node->rows, node->now_ms, node_read_time_ms(node));
    mailbox_show(node->settings.mailbox, view);
}

void view_publish_without_cluster(struct node *node, const char *why)
{
    node->view.unavailable = why;
    node->view.turn_ms = node->now_ms;
    node->view.member_id = node->identity.node;
    node->view.phase = node->stopped ? NODE_STOPPING : NODE_STARTING;
    mailbox_show(node->settings.mailbox, &node->view);
}
