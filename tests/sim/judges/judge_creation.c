/* See judge_creation.h. */
#include "tests/sim/judges/judge_creation.h"

#include "coord/primitive/cluster.h"
#include "tests/sim/clients/init_commands.h"

#include <inttypes.h>
#include <stdio.h>

enum { LAPSE_MS = 10000 }; /* The description of cluster.init promises this. */

static struct {
    uint64_t process, until_ms; /* on the node's clock */
} requests[NODES_MAX + 1];

static struct {
    uint64_t id, creator;
    bool is_reported; /* A response has reported the creation. */
} cluster;

static bool has_open_request(const struct sim_node *sim)
{
    return sim->node && requests[sim->number].process == sim->process &&
           node_clock_ms(sim) < requests[sim->number].until_ms;
}

static bool has_rival(const struct sim_node *sim)
{
    for (size_t n = 1; n <= world.node_count; n++)
        if (n != sim->number && has_open_request(&nodes[n])) return true;
    return false;
}

void judge_creation_calls(const struct sim_node *sim, struct call_chain calls)
{
    CHAIN_EACH (call, &calls, link) {
        if (call->request.operation != operation_cluster_init) continue;
        requests[sim->number].process = sim->process;
        bool only_waits = ((const struct cluster_init_args *)call->request.args)->only_wait;
        requests[sim->number].until_ms = only_waits ? 0 : node_clock_ms(sim) + LAPSE_MS;
        if (!cluster.id && has_rival(sim)) mark(MARK_INIT_CONTESTED);
        if (init_commands_succeeded() && sim->node->cluster.bootstrap && !sim->joins)
            mark(MARK_INIT_AT_EMPTIED_MEMBER);
    }
}

void judge_creation_attempt(const struct sim_node *sim)
{
    if (!anew_has_begun() && !has_open_request(sim))
        sim_fail("%s creates a cluster without an open request", sim->name);
}

void judge_creation_log(const struct sim_node *sim, uint64_t id, uint64_t base_index)
{
    if (anew_has_begun() || id == cluster.id) return;
    if (cluster.id) sim_fail("%s has created a second cluster", sim->name);
    cluster.id = id;
    cluster.creator = sim->id;
    judge_begin_at(base_index);
}

void judge_creation_response(const struct sim_node *sim, const struct cluster_initialized *result)
{
    char id[17];
    snprintf(id, sizeof id, "%016" PRIx64, cluster.id);
    if (!slice_is(result->cluster_id, id)) sim_fail("%s reports a different cluster ID", sim->name);
    if (result->created && (cluster.is_reported || !judge_creation_is_creator(sim)))
        sim_fail("%s reports that it has created the cluster, but it has only found it", sim->name);
    cluster.is_reported |= result->created;
    mark(result->created ? MARK_CLUSTER_CREATED : MARK_INIT_FOUND_CLUSTER);
}

bool judge_creation_has_cluster(void)
{
    return cluster.id;
}

bool judge_creation_is_creator(const struct sim_node *sim)
{
    return sim->id == cluster.creator;
}
