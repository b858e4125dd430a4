/* Opens a node, with or without a cluster, and closes it again. */
#include "coord/lease/lease_clock.h"
#include "coord/primitive/group/rows/heartbeats.h"
#include "coordd/node/context.h"
#include "coordd/node/request/pending.h"
#include "coordd/node/startup.h"
#include "coordd/peers/peers.h"
#include "coordd/watch/watch.h"
#include "storage/force_new_cluster.h"

#include <stdlib.h>

/* Only a node without a peer setting creates a cluster by itself. */
static bool open_empty(struct node *node, char *error, size_t error_size)
{
    if (node->cluster.addresses.has_peer_setting)
        return bootstrap_open(node, START_JOIN, NULL, error, error_size);
    if (!startup_allows_peers(node, error, error_size)) return false;
    if (!open_ports_allow_start(node, error, error_size)) return node_misconfigured(node);
    return node->settings.stays_alone || startup_clock_is_set(NULL)
               ? startup_enter(node, NULL, NULL, error, error_size)
               : bootstrap_open(node, START_ALONE, NULL, error, error_size);
}

static bool enter_or_bootstrap(struct node *node, char *error, size_t error_size)
{
    struct restore_origin origin;
    if (!repair_open(node, error, error_size) || !startup_identify(node, error, error_size)) return false;
    if (datadir_fresh(node->directory)) return open_empty(node, error, error_size);
    if (!startup_enter(node, NULL, &origin, error, error_size)) return false;
    return node->raft || bootstrap_open(node, START_RESTORED, &origin, error, error_size);
}

static bool begin_repair(struct node *node, char *error, size_t error_size)
{
    return repair_begin(node, error, error_size) && startup_identify(node, error, error_size) &&
           bootstrap_open(node, START_REPAIR, NULL, error, error_size);
}

struct node *node_open(const struct node_settings *settings, char *error, size_t error_size)
{
    struct node *node = startup_new(settings);
    if (startup_take_directory(node, error, error_size) &&
        (enter_or_bootstrap(node, error, error_size) || begin_repair(node, error, error_size)) &&
        startup_allows_peers(node, error, error_size) && startup_open_peers(node, error, error_size))
        return node;
    node_close(node);
    return NULL;
}

bool node_serves_at_once(const struct node *node)
{
    return node_is_alone(node) && foreign_peers_allow_serving(node);
}

/* This also handles a node that was only partly opened. */
void node_close(struct node *node)
{
    snapshot_sender_cancel(node);
    snapshot_receiver_close(node);
    backups_close(node);
    compacting_close(node);
    scrubbing_close(node);
    proposals_free(node);
    if (node->peers) peers_close(node->peers);
    bootstrap_close(node);
    watches_free(node->watches);
    pending_free(node->pending);
    lease_clock_free(node->leases);
    if (node->heartbeats) heartbeats_free(node->heartbeats);
    if (node->raft) raft_free(node->raft);
    if (node->contents.state) state_close(node->contents.state);
    if (node->contents.log) raftlog_close(node->contents.log);
    incarnation_close(node);
    if (node->directory) datadir_close(node->directory);
    places_free(node);
    questions_free(node);
    reads_free(node);
    suspension_free(node);
    jwt_callers_free(node);
    open_ports_free(node);
    health_free(node);
    arena_free(&node->arena);
    arena_free(&node->turn);
    buffer_free(&node->payload);
    contacts_discard(node);
    free(node);
}
