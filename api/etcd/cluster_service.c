/* The Cluster service, and MoveLeader. etcd identifies members by ID and coordd by name, so each change first
 * reads the member list. */
#include "api/etcd/rpc.h"

#include "base/host_port.h"
#include "coord/access/auth.h"
#include "coord/lease/lease.h"
#include "coord/primitive/cluster.h"

#include <string.h>

#define MEMBER_NOT_FOUND RPC_STATUS(NOT_FOUND, "etcdserver: member not found")
#define BAD_TRANSFEREE RPC_STATUS(FAILED_PRECONDITION, "etcdserver: bad leader transferee")
#define NOT_A_LEARNER RPC_STATUS(FAILED_PRECONDITION, "etcdserver: can only promote a learner member")
#define LEARNER_BEHIND                                                                                       \
    RPC_STATUS(FAILED_PRECONDITION,                                                                          \
               "etcdserver: can only promote a learner member which is in sync with leader")
#define UNHEALTHY RPC_STATUS(UNAVAILABLE, "etcdserver: unhealthy cluster")
#define CHANGE_PENDING RPC_STATUS(UNAVAILABLE, "coordd: another membership change is in progress")

static const struct caller server = {.kind = CALLER_ADMIN};

struct member_request {
    const struct operation *change; /* NULL for MemberList */
    uint64_t id;
    bool stale;
    bool permitted; /* The caller may list the members, whatever the native API would decide. */
    bool anonymous; /* The caller has no valid credential. */
    bool confirmed; /* A linearizable read has preceded the list. */
    bool repeated;  /* The change was refused once. */
    struct etcd_member *members;
    size_t count;
};

static uint64_t id_from_hex(struct slice digits)
{
    uint64_t id = 0;
    for (size_t i = 0; i < digits.size; i++) id = id << 4 | (uint64_t)hex_value(digits.data[i]);
    return id;
}

/* Peers do not speak HTTP, so the scheme does not claim that they do. A peer address may have brackets around any
 * host, but parsers of URLs accept them only around an IPv6 address. */
static struct slice url_of_peer(struct slice peer, struct arena *arena)
{
    if (!peer.size) return SLICE("tcp://127.0.0.1:0"); /* In etcd, the list is never empty. */
    struct host_port address = host_port_parse(peer);
    if (memchr(address.host.data, ':', address.host.size))
        return arena_printf(arena, "tcp://%.*s", SLICE_ARGS(peer));
    struct slice rest = slice_skip(peer, address.written_host.size);
    return arena_printf(arena, "tcp://%.*s%.*s", SLICE_ARGS(address.host), SLICE_ARGS(rest));
}

static struct etcd_member convert_member(const struct cluster_member *member, struct arena *arena)
{
    struct slice *peer_url = arena_alloc(arena, sizeof *peer_url);
    *peer_url = url_of_peer(member->peer, arena);
    return (struct etcd_member){
        .id = id_from_hex(member->id),
        .name = member->name,
        .peer_urls = {.items = peer_url, .count = 1},
        .client_urls = {.items = &member->etcd_url, .count = member->etcd_url.size ? 1 : 0},
        .is_learner = slice_is(member->role, "learner") || slice_is(member->role, "observer")};
}

static void send_members(struct rpc *rpc, const struct call *call)
{
    const struct member_request *request = rpc_state(rpc);
    rpc_send(rpc, &(struct etcd_member_list_response){
                      .header = rpc_header(rpc, call->response.revision),
                      .members = {.items = request->members, .count = request->count}});
}

static void list(struct rpc *rpc);

static void confirmed(struct rpc *rpc, const struct call *call, void *context)
{
    struct member_request *request = context;
    request->confirmed = true;
    if (call->response.outcome == OUTCOME_LEASE_NOT_FOUND)
        list(rpc);
    else
        rpc_fail_call(rpc, call);
}

/* A list needs no quorum, so it may come from a deposed leader, unless it follows a linearizable read. A change
 * does not begin with that read, because a removal may be what restores the quorum. */
static void list_confirmed(struct rpc *rpc)
{
    struct call *call = rpc_call_new(rpc, operation_lease_get); /* No lease has the ID 0. */
    call->request.caller = &server;
    rpc_submit(rpc, call, confirmed, rpc_state(rpc));
}

/* --- changes --- */

static void refuse(struct rpc *rpc, struct rpc_status status)
{
    const struct member_request *request = rpc_state(rpc);
    if (request->confirmed)
        rpc_finish(rpc, status);
    else
        list_confirmed(rpc);
}

static void changed(struct rpc *rpc, const struct call *call, void *context)
{
    struct member_request *request = rpc_state(rpc);
    struct etcd_member *member = context;
    if (call->response.outcome == OUTCOME_MEMBER_NOT_FOUND) {
        rpc_finish(rpc, request->change == operation_cluster_transfer ? BAD_TRANSFEREE : MEMBER_NOT_FOUND);
    } else if (call->response.outcome == OUTCOME_CHANGE_REFUSED && !request->repeated) {
        request->repeated = true;
        list(rpc); /* A new list shows whether the reason is that the member has been replaced. */
    } else if (call->response.outcome == OUTCOME_LEARNER_BEHIND) {
        rpc_finish(rpc, LEARNER_BEHIND);
    } else if (call->response.outcome == OUTCOME_QUORUM_AT_RISK) {
        rpc_finish(rpc, UNHEALTHY);
    } else if (call->response.outcome != OUTCOME_OK) {
        rpc_fail_call(rpc, call);
    } else if (request->change == operation_cluster_transfer) {
        rpc_send(rpc, &(struct etcd_header_response){rpc_header(rpc, call->response.revision)});
    } else {
        if (request->change == operation_cluster_remove)
            *member = request->members[--request->count];
        else
            member->is_learner = false;
        send_members(rpc, call);
    }
}

static void submit_change(struct rpc *rpc, const struct member_request *request)
{
    struct etcd_member *member = NULL;
    bool transfers = request->change == operation_cluster_transfer;
    for (size_t i = 0; i < request->count; i++)
        if (request->members[i].id == request->id) member = &request->members[i];
    if (!member || (transfers && member->is_learner)) {
        refuse(rpc, transfers ? BAD_TRANSFEREE : MEMBER_NOT_FOUND);
    } else if (request->change == operation_cluster_promote && !member->is_learner) {
        refuse(rpc, NOT_A_LEARNER);
    } else {
        struct call *call = rpc_call_new(rpc, request->change);
        struct slice name = arena_copy(&call->arena, member->name);
        if (transfers)
            ((struct cluster_transfer_args *)call->request.args)->to = name;
        else
            ((struct cluster_name_args *)call->request.args)->name = name;
        call->request.member_id = request->id; /* The list may be outdated by now. */
        rpc_submit(rpc, call, changed, member);
    }
}

/* --- the member list --- */

static void listed(struct rpc *rpc, const struct call *call, void *context)
{
    struct member_request *request = context;
    if (call->response.outcome == OUTCOME_UNAUTHENTICATED && !request->anonymous) {
        request->anonymous = true;
        list(rpc);
        return;
    }
    if (call->response.outcome != OUTCOME_OK) {
        rpc_fail_call(rpc, call);
        return;
    }
    const struct cluster_view *view =
        record_copy(call->response.shape, call->response.result, rpc_arena(rpc), NULL, NULL);
    const struct cluster_member *members = view->members.items;
    request->count = view->members.count;
    request->members = arena_alloc(rpc_arena(rpc), request->count * sizeof *request->members);
    for (size_t i = 0; i < request->count; i++)
        request->members[i] = convert_member(&members[i], rpc_arena(rpc));
    if (!request->stale && !view->leader.size) /* The node has fallen back on its own view. */
        rpc_finish(rpc, ETCD_NO_LEADER);
    else if (request->change && view->change_index > view->commit_index) /* The list may be rolled back. */
        rpc_finish(rpc, CHANGE_PENDING);
    else if (request->change)
        submit_change(rpc, request);
    else if (!request->stale &&
             !request->confirmed) /* This list has only checked the caller and the leader. */
        list_confirmed(rpc);
    else
        send_members(rpc, call);
}

static void list(struct rpc *rpc)
{
    struct member_request *request = rpc_state(rpc);
    struct call *call = rpc_call_new(rpc, operation_cluster_get);
    /* Patroni lists the members before it authenticates, without a token or with an outdated one. Only the
     * operator's access control prevents that. */
    static const struct caller native_anonymous;
    if (request->anonymous) call->request.caller = &native_anonymous;
    if (request->permitted) call->request.caller = &server;
    call->request.stale = request->stale;
    rpc_submit(rpc, call, listed, request);
}

/* As in etcd, every user may list the members. A caller that has no rule, or that could not be identified,
 * gets the check of the native API. */
static void identified(struct rpc *rpc, const struct call *call, void *context)
{
    const struct auth_me *me = call->response.outcome == OUTCOME_OK ? call->response.result : NULL;
    struct member_request *request = rpc_state(rpc);
    (void)context;
    request->permitted = me && me->rules.count && !slice_is(me->identity, ACCESS_ANONYMOUS);
    list(rpc);
}

static void start(struct rpc *rpc, struct member_request request)
{
    request.anonymous = !rpc_credential_size(rpc);
    *(struct member_request *)rpc_state(rpc) = request;
    if (!request.anonymous)
        rpc_identify(rpc, identified);
    else
        list(rpc);
}

/* --- methods --- */

/* Clients look for other members when one has failed, so by default the list does not depend on a leader. */
static void member_list(struct rpc *rpc, const void *message)
{
    const struct etcd_member_list_request *request = message;
    start(rpc, (struct member_request){.stale = !request->linearizable});
}

static void member_remove(struct rpc *rpc, const void *message)
{
    const struct etcd_member_id *request = message;
    start(rpc, (struct member_request){.change = operation_cluster_remove, .id = request->id});
}

static void member_promote(struct rpc *rpc, const void *message)
{
    const struct etcd_member_id *request = message;
    start(rpc, (struct member_request){.change = operation_cluster_promote, .id = request->id});
}

static void move_leader(struct rpc *rpc, const void *message)
{
    const struct etcd_move_leader_request *request = message;
    start(rpc, (struct member_request){.change = operation_cluster_transfer, .id = request->target_id});
}

const struct rpc_method etcd_cluster_methods[] = {
    {.path = "/etcdserverpb.Cluster/MemberList",
     .request = &etcd_member_list_request_type,
     .response = &etcd_member_list_response_type,
     .flags = RPC_VITAL,
     .state_size = sizeof(struct member_request),
     .receive = member_list},
    {.path = "/etcdserverpb.Cluster/MemberRemove",
     .request = &etcd_member_id_type,
     .response = &etcd_member_list_response_type,
     .state_size = sizeof(struct member_request),
     .receive = member_remove},
    {.path = "/etcdserverpb.Cluster/MemberPromote",
     .request = &etcd_member_id_type,
     .response = &etcd_member_list_response_type,
     .state_size = sizeof(struct member_request),
     .receive = member_promote},
    {.path = "/etcdserverpb.Maintenance/MoveLeader",
     .request = &etcd_move_leader_request_type,
     .response = &etcd_header_response_type,
     .state_size = sizeof(struct member_request),
     .receive = move_leader},
    {0},
};
