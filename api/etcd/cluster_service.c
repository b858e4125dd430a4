/* The Cluster service, which only lists the members. Membership changes use the native API. */
#include "api/etcd/rpc.h"

#include "coord/primitive/cluster.h"

static uint64_t id_from_hex(struct slice digits)
{
    uint64_t id = 0;
    for (size_t i = 0; i < digits.size; i++) id = id << 4 | (uint64_t)hex_value(digits.data[i]);
    return id;
}

static struct etcd_member convert_member(const struct cluster_member *member, struct arena *arena)
{
    /* Peers do not speak HTTP, so the scheme does not claim that they do. */
    struct slice *peer_url = arena_alloc(arena, sizeof *peer_url);
    *peer_url = arena_printf(arena, "tcp://%.*s", SLICE_ARGS(member->peer));
    return (struct etcd_member){
        .id = id_from_hex(member->id),
        .name = member->name,
        .peer_urls = {.items = peer_url, .count = member->peer.size ? 1 : 0},
        .client_urls = {.items = &member->etcd_url, .count = member->etcd_url.size ? 1 : 0},
        .is_learner = slice_is(member->role, "learner") || slice_is(member->role, "observer")};
}

static void send_members(struct rpc *rpc, const struct call *call, void *context)
{
    (void)context;
    if (call->response.outcome != OUTCOME_OK) {
        rpc_fail_call(rpc, call);
        return;
    }
    const struct cluster_view *view = call->response.result;
    const struct cluster_member *members = view->members.items;
    if (!call->request.stale && !view->leader.size) { /* The node has fallen back on its own view. */
        rpc_finish(rpc, ETCD_NO_LEADER);
        return;
    }
    struct etcd_member *converted = arena_alloc(rpc_arena(rpc), view->members.count * sizeof *converted);
    for (size_t i = 0; i < view->members.count; i++)
        converted[i] = convert_member(&members[i], rpc_arena(rpc));
    rpc_send(rpc, &(struct etcd_member_list_response){
                      .header = rpc_header(rpc, call->response.revision),
                      .members = {.items = converted, .count = view->members.count}});
}

/* Clients look for other members when one has failed, so by default the list does not depend on a leader. */
static void member_list(struct rpc *rpc, const void *message)
{
    const struct etcd_member_list_request *request = message;
    struct call *call = rpc_call_new(rpc, operation_cluster_get);
    call->request.stale = !request->linearizable;
    rpc_submit(rpc, call, send_members, NULL);
}

const struct rpc_method etcd_cluster_methods[] = {
    {.path = "/etcdserverpb.Cluster/MemberList",
     .request = &etcd_member_list_request_type,
     .response = &etcd_member_list_response_type,
     .flags = RPC_VITAL,
     .receive = member_list},
    {0},
};
