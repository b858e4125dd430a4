/* See init_request.h. */
#include "coordd/node/cluster/init_request.h"

#include "coord/primitive/cluster.h"
#include "coordd/node/cluster/cluster_view.h"
#include "coordd/node/cluster/members.h"
#include "coordd/node/context.h"
#include "coordd/node/request/pending.h"

enum { LAPSE_MS = 10000 };

bool init_request_is_open(const struct node *node)
{
    return node->now_ms < node->cluster.init_request.until_ms;
}

bool init_request_may_create(const struct node *node)
{
    return init_request_is_open(node) && !node->cluster.init_request.only_waits;
}

void init_request_postpone(struct node *node, struct call *call, const char *why, bool cluster_exists)
{
    struct answer answer = {.outcome = OUTCOME_STARTING,
                            .shape = operation_cluster_init->refusal,
                            .data = &(struct cluster_init_refusal){cluster_exists},
                            .detail = slice_text(why)};
    node->cluster.init_request.only_waits |= cluster_exists;
    pending_reply(node->pending, call, &answer, 0);
}

static void renew(struct node *node, const struct call *call)
{
    struct init_request *request = &node->cluster.init_request;
    if (!init_request_is_open(node)) request->has_created = false;
    request->until_ms = node->now_ms + LAPSE_MS;
    request->only_waits = ((const struct cluster_init_args *)call->work.args)->only_wait;
}

/* There are no stored policies yet, so only the admin is known. */
bool init_request_admit(struct node *node, struct call *call)
{
    const struct caller *caller = call->work.caller;
    if (node->settings.admin && (!caller || caller->kind != CALLER_ADMIN)) {
        pending_refuse(node->pending, call, OUTCOME_UNAUTHENTICATED,
                       "creating a cluster requires the admin token of this node");
        return false;
    }
    if (node->settings.join) {
        pending_refuse(
            node->pending, call, OUTCOME_CHANGE_REFUSED,
            "this node has --join, so it never creates a cluster; send the request to the node that "
            "it joins");
        return false;
    }
    char refusal[512];
    if (!open_ports_allow_start(node, refusal, sizeof refusal)) {
        struct answer answer = {.outcome = OUTCOME_CHANGE_REFUSED, .detail = slice_text(refusal)};
        pending_reply(node->pending, call, &answer, 0);
        return false;
    }
    renew(node, call);
    return true;
}

void init_request_created(struct node *node)
{
    node->cluster.init_request.has_created = true;
}

/* Only the creator waits for the nodes in its settings. Those of an older cluster may name members that have been removed. */
static const char *awaited_node(const struct node *node)
{
    const struct raft_config *config = raft_config_in_force(node->raft);
    const struct raft_config *named = &node->cluster.addresses.named;
    for (size_t i = 0; i < config->member_count; i++)
        if (config->members[i].membership == RAFT_LEARNER) return config->members[i].name;
    for (size_t i = 0; node->cluster.init_request.has_created && i < named->member_count; i++)
        if (!cluster_view_find_member(config, slice_text(named->members[i].name)))
            return named->members[i].name;
    return NULL;
}

/* Returns why the request cannot succeed yet, or NULL. */
static const char *obstacle(struct node *node)
{
    const char *awaited = awaited_node(node);
    struct slice text = {0};
    if (!node->view.ready || !node->status.leader)
        text = arena_printf(&node->turn, "the cluster exists, but this node is not ready: %s%c",
                            members_missing(node), 0);
    else if (awaited || node->status.change_index > node->status.commit)
        text = arena_printf(&node->turn, "the cluster exists, and waits for %s to join and catch up%c",
                            awaited ? awaited : "a new member", 0);
    return (const char *)text.data;
}

void init_request_respond(struct node *node, struct call *call)
{
    renew(node, call);
    const char *why = obstacle(node);
    if (why) {
        init_request_postpone(node, call, why, true);
        return;
    }
    struct cluster_initialized result = {.cluster_id = cluster_view_format_id(node, node->identity.cluster),
                                         .created = node->cluster.init_request.has_created};
    uint64_t connected;
    members_count_voters(node, &result.voters, &connected);
    node->cluster.init_request = (struct init_request){0};
    struct answer answer = {.outcome = OUTCOME_OK, .shape = operation_cluster_init->result, .data = &result};
    pending_reply(node->pending, call, &answer, node->apply.index);
}
