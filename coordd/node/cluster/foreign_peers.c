#include "coordd/node/cluster/foreign_peers.h"

#include "coord/primitive/backup.h"
#include "coordd/process/log.h"
#include "coordd/node/cluster/addresses.h"
#include "coordd/node/context.h"
#include "coordd/node/request/pending.h"
#include "coordd/node/request/postponed.h"
#include "coordd/peers/peers.h"

enum { PROBE_MS = 1000 }; /* The timeout of a connection attempt. */

#define PROBLEM "peers named by --initial-cluster or --join belong to another cluster"

/* The number of other nodes that the flags name. */
static size_t named_peers(const struct node *node)
{
    size_t count = node->cluster.addresses.named.member_count + (node->settings.join != NULL);
    return count - (addresses_named(node, node->identity.name) != NULL);
}

bool foreign_peers_wanted(const struct node *node)
{
    return node_is_alone(node) && named_peers(node) && peers_port(node->peers);
}

void foreign_peers_begin(struct node *node)
{
    if (foreign_peers_wanted(node)) node->cluster.foreign_peers.stage = FOREIGN_PROBING;
}

static enum foreign_peers_stage next_stage(const struct node *node)
{
    if (!foreign_peers_wanted(node)) return FOREIGN_SERVING;
    if (node->cluster.foreign_peers.stage == FOREIGN_REFUSING) return FOREIGN_REFUSING;
    size_t foreign = peers_state(node->peers, 0).foreign;
    if (node->cluster.foreign_peers.stage == FOREIGN_SERVING)
        return 2 * foreign > named_peers(node) ? FOREIGN_REFUSING : FOREIGN_SERVING;
    if (foreign) return FOREIGN_REFUSING;
    return node->now_ms >= node->cluster.foreign_peers.dialed_ms + PROBE_MS
               ? FOREIGN_SERVING
               : node->cluster.foreign_peers.stage;
}

void foreign_peers_tick(struct node *node)
{
    enum foreign_peers_stage before = node->cluster.foreign_peers.stage;
    if (!node->cluster.foreign_peers.dialed_ms) node->cluster.foreign_peers.dialed_ms = node->now_ms;
    node->cluster.foreign_peers.stage = next_stage(node);
    if (node->cluster.foreign_peers.stage == before) return;
    if (node->cluster.foreign_peers.stage == FOREIGN_REFUSING)
        LOG(ERROR, "not serving: " PROBLEM, {"cluster", log_hex(node->identity.cluster)},
            {"do", "choose the cluster to keep, stop all nodes of the others, empty their data directories "
                   "and start "
                   "them again. If this node is meant to be separate, start it without those flags"});
    else if (before == FOREIGN_REFUSING)
        LOG_FACT(INFO, "serving again: another node has joined this cluster");
}

bool foreign_peers_allow_serving(const struct node *node)
{
    return node->cluster.foreign_peers.stage == FOREIGN_SERVING;
}

/* The operator needs these calls to compare the clusters and to back up the one that will be abandoned. */
static bool is_for_diagnosis(const struct call *call)
{
    const struct operation *operation = call->work.operation;
    return operation == operation_backup ||
           (operation->kind == OPERATION_CLUSTER && strcmp(operation->method, "GET") == 0);
}

bool foreign_peers_hold(struct node *node, struct call *call)
{
    if (foreign_peers_allow_serving(node) || is_for_diagnosis(call)) return false;
    if (node->cluster.foreign_peers.stage == FOREIGN_PROBING)
        postponed_add(node, call);
    else
        pending_refuse(node->pending, call, OUTCOME_NO_LEADER,
                       PROBLEM "; the log of this node says what to do");
    return true;
}
