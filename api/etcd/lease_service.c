/* The Lease service. An etcd lease is a coordd lease with the same ID, or with an alias if the client
 * chose the ID (coord/lease/lease_alias.h). Times are rounded down to whole seconds, so a
 * client never relies on a lease for longer than coordd has promised. */
#include "api/etcd/rpc.h"

#include "base/memory.h"
#include "coord/access/etcd_users.h"
#include "coord/primitive/kv/kv.h"
#include "coord/lease/lease_clock.h"

#include <stdlib.h>

enum {
    TTL_MIN_S = 2,       /* etcd raises a shorter TTL to this one too. */
    NO_SUCH_LEASE = 1,   /* A valid ID that no lease has, because no log entry has the index 0. */
    RENEWALS_MAX = 4096, /* in flight for one stream */
    CREDENTIAL_BYTES_MAX = 512 * 1024, /* the copies of a JWT in those renewals */
};

/* The ID 0 also goes to the node, so that the caller is checked in the same way. */
static struct call *lease_call(struct rpc *rpc, const struct operation *operation, int64_t id)
{
    struct call *call = rpc_call_new(rpc, operation);
    struct lease_id_args *args = call->request.args;
    args->id = id ? (uint64_t)id : NO_SUCH_LEASE;
    args->by_alias = id != 0;
    return call;
}

static bool is_missing(const struct call *call)
{
    return call->response.outcome == OUTCOME_LEASE_NOT_FOUND || call->response.outcome == OUTCOME_LEASE_OVER;
}

static int64_t seconds(uint64_t ms)
{
    return (int64_t)(ms / 1000);
}

/* --- LeaseGrant and LeaseRevoke --- */

static void granted(struct rpc *rpc, const struct call *call, void *context)
{
    const struct etcd_lease_grant_request *request = context;
    const struct lease_result *lease = call->response.result;
    if (call->response.outcome == OUTCOME_SENSELESS && request->id)
        rpc_finish(rpc, ETCD_LEASE_EXISTS);
    else if (call->response.outcome != OUTCOME_CREATED)
        rpc_fail_call(rpc, call);
    else
        rpc_send(rpc,
                 &(struct etcd_lease_grant_response){.header = rpc_header(rpc, call->response.revision),
                                                     .id = lease_shown(lease->lease, (uint64_t)request->id),
                                                     .ttl = seconds(lease->ttl_ms)});
}

static void grant(struct rpc *rpc, const void *message)
{
    const struct etcd_lease_grant_request *request = message;
    if (request->ttl > seconds(LEASE_KEYS_TTL_MAX_MS)) {
        rpc_finish(rpc, ETCD_LEASE_TTL_TOO_LARGE);
    } else {
        struct call *call = rpc_call_new(rpc, operation_lease_create);
        struct lease_create_args *args = call->request.args;
        args->ttl_ms = (uint64_t)(request->ttl < TTL_MIN_S ? TTL_MIN_S : request->ttl) * 1000;
        args->owner = SLICE(ETCD_LEASE_OWNER);
        args->alias = (uint64_t)request->id;
        rpc_submit(rpc, call, granted, (void *)request);
    }
}

static void revoked(struct rpc *rpc, const struct call *call, void *context)
{
    (void)context;
    if (call->response.outcome != OUTCOME_NOTHING)
        rpc_fail_call(rpc, call);
    else
        rpc_send(rpc, &(struct etcd_header_response){rpc_header(rpc, call->response.revision)});
}

static void revoke_lease(struct rpc *rpc, const void *message)
{
    const struct etcd_lease_id *request = message;
    rpc_submit(rpc, lease_call(rpc, operation_lease_revoke, request->id), revoked, NULL);
}

/* --- LeaseKeepAlive --- */

/* Each request is submitted immediately, and renewals can complete in any order. A response waits here until
 * those of the earlier requests have been sent. */
struct queued_renewal {
    struct queued_renewal *next;
    bool complete;
    uint64_t arrived_ms; /* The lease counts from this time. */
    struct etcd_lease_keep_alive_response response;
};

struct keep_alive {
    struct queued_renewal *first, *last;
    size_t count;
    bool half_closed;
};

/* A full stream is paused until some of its renewals complete. All streams together leave half of the thread's
 * calls to other requests, except that each may always have one renewal in flight. */
static bool is_full(struct rpc *rpc)
{
    const struct keep_alive *stream = rpc_state(rpc);
    const struct dispatcher *dispatcher = rpc_dispatcher(rpc);
    return stream->count >= RENEWALS_MAX ||
           stream->count * rpc_credential_size(rpc) >= CREDENTIAL_BYTES_MAX ||
           (stream->count && dispatcher->call_count >= dispatcher->calls_max / 2);
}

static void drop_first(struct keep_alive *stream)
{
    struct queued_renewal *first = stream->first;
    stream->first = first->next;
    stream->count--;
    free(first);
}

/* Clients count the TTL from the response, so the renewal's read round and its wait in the queue are deducted. */
static void send_renewal(struct rpc *rpc, struct queued_renewal *renewal)
{
    struct dispatcher *dispatcher = rpc_dispatcher(rpc);
    uint64_t ttl_ms = (uint64_t)renewal->response.ttl * 1000;
    uint64_t delay_ms = dispatcher_now_ms(dispatcher) - renewal->arrived_ms;
    renewal->response.ttl =
        seconds(lease_ttl_at_response(ttl_ms, delay_ms, dispatcher_view(dispatcher)->heartbeat_ms));
    if (ttl_ms && !renewal->response.ttl) rpc_finish(rpc, ETCD_TIMED_OUT);
    rpc_send(rpc, &renewal->response);
}

static void send_complete_renewals(struct rpc *rpc)
{
    struct keep_alive *stream = rpc_state(rpc);
    while (stream->first && stream->first->complete) {
        send_renewal(rpc, stream->first);
        drop_first(stream);
    }
    if (!is_full(rpc)) rpc_pause(rpc, false);
    if (stream->half_closed && !stream->first) rpc_finish(rpc, RPC_SUCCESS);
}

/* A TTL of 0 tells the client that its lease has ended. Any other failure, such as the lack of a leader, must
 * therefore end the stream with an error, after which clients reconnect and renew again. */
static void renewed(struct rpc *rpc, const struct call *call, void *context)
{
    struct queued_renewal *renewal = context;
    if (call->response.outcome == OUTCOME_OK) {
        const struct lease_result *lease = call->response.result;
        renewal->response.ttl = seconds(lease->expires_in_ms);
        if (!renewal->response.ttl)
            rpc_fail(rpc, RPC_FAILED_PRECONDITION,
                     "the lease lasts less than one second, which the etcd API cannot report; renew it with "
                     "POST /v1/leases/L%llx/renew",
                     (unsigned long long)lease->lease);
    } else if (!is_missing(call)) {
        rpc_fail_call(rpc, call);
    }
    renewal->response.header = rpc_header(rpc, call->response.revision);
    renewal->complete = true;
    renewal->arrived_ms = call->request.arrived_ms;
    send_complete_renewals(rpc); /* This sends nothing if the RPC has failed. */
}

static void keep_alive(struct rpc *rpc, const void *message)
{
    const struct etcd_lease_id *request = message;
    struct keep_alive *stream = rpc_state(rpc);
    struct queued_renewal *renewal = memory_new(sizeof *renewal);
    renewal->response.id = request->id;
    *(stream->first ? &stream->last->next : &stream->first) = renewal;
    stream->last = renewal;
    stream->count++;
    if (is_full(rpc)) rpc_pause(rpc, true);
    rpc_submit(rpc, lease_call(rpc, operation_lease_renew, request->id), renewed, renewal);
}

static void keep_alive_half_close(struct rpc *rpc)
{
    struct keep_alive *stream = rpc_state(rpc);
    stream->half_closed = true;
    send_complete_renewals(rpc);
}

static void keep_alive_close(struct rpc *rpc)
{
    struct keep_alive *stream = rpc_state(rpc);
    while (stream->first) drop_first(stream);
}

/* --- LeaseTimeToLive --- */

static void send_time_to_live(struct rpc *rpc, const struct call *call, void *context)
{
    (void)context;
    struct etcd_lease_time_to_live_response *response = rpc_state(rpc);
    if (call->response.outcome == OUTCOME_OK) {
        const struct lease_view *lease = call->response.result;
        const struct lease_tag *attached = lease->tags.items;
        struct slice *keys = arena_alloc(rpc_arena(rpc), lease->tags.count * sizeof *keys);
        size_t bytes = 0;
        for (size_t i = 0; i < lease->tags.count; i++) {
            keys[i] = attached[i].tag;
            bytes += keys[i].size;
        }
        if (!rpc_reserve(rpc, bytes)) return;
        response->keys.items = keys;
        response->keys.count = lease->tags.count;
        response->ttl = seconds(lease->expires_in_ms);
        response->granted_ttl = seconds(lease->ttl_ms);
    } else if (is_missing(call)) {
        response->ttl = -1;
    } else {
        rpc_fail_call(rpc, call);
        return;
    }
    response->header = rpc_header(rpc, call->response.revision);
    rpc_send(rpc, response);
}

static void time_to_live(struct rpc *rpc, const void *message)
{
    const struct etcd_lease_time_to_live_request *request = message;
    struct etcd_lease_time_to_live_response *response = rpc_state(rpc);
    struct call *call = lease_call(rpc, operation_lease_get, request->id);
    response->id = request->id;
    ((struct lease_id_args *)call->request.args)->tags_of = request->keys ? KV_CODE : 0;
    rpc_submit(rpc, call, send_time_to_live, NULL);
}

/* --- LeaseLeases ---
 *
 * The state is a buffer of struct etcd_lease_id. The pages are read one after another in the order of the
 * IDs, so the result has every lease that exists throughout the RPC. */

static void request_page(struct rpc *rpc, uint64_t cursor);

static void add_page(struct rpc *rpc, const struct call *call, void *context)
{
    (void)context;
    struct buffer *ids = rpc_state(rpc);
    if (call->response.outcome != OUTCOME_OK) {
        rpc_fail_call(rpc, call);
        return;
    }
    const struct lease_list_result *page = call->response.result;
    const struct lease_view *leases = page->leases.items;
    if (!rpc_reserve(rpc, page->leases.count * sizeof(struct etcd_lease_id))) return;
    for (size_t i = 0; i < page->leases.count; i++)
        buffer_add(ids, &(struct etcd_lease_id){lease_shown(leases[i].lease, leases[i].alias)},
                   sizeof(struct etcd_lease_id));
    if (page->cursor)
        request_page(rpc, page->cursor);
    else
        rpc_send(rpc, &(struct etcd_lease_leases_response){
                          .header = rpc_header(rpc, call->response.revision),
                          .leases = {.items = (const void *)ids->data,
                                     .count = ids->size / sizeof(struct etcd_lease_id)}});
}

static void request_page(struct rpc *rpc, uint64_t cursor)
{
    struct call *call = rpc_call_new(rpc, operation_lease_list);
    *(struct lease_list_args *)call->request.args =
        (struct lease_list_args){.limit = LEASE_PAGE_MAX, .cursor = cursor};
    rpc_submit(rpc, call, add_page, NULL);
}

static void list_leases(struct rpc *rpc, const void *message)
{
    (void)message;
    request_page(rpc, 0);
}

static void list_leases_close(struct rpc *rpc)
{
    buffer_free(rpc_state(rpc));
}

const struct rpc_method etcd_lease_methods[] = {
    {.path = "/etcdserverpb.Lease/LeaseGrant",
     .request = &etcd_lease_grant_request_type,
     .response = &etcd_lease_grant_response_type,
     .receive = grant},
    {.path = "/etcdserverpb.Lease/LeaseRevoke",
     .request = &etcd_lease_id_type,
     .response = &etcd_header_response_type,
     .receive = revoke_lease},
    {.path = "/etcdserverpb.Lease/LeaseKeepAlive",
     .request = &etcd_lease_id_type,
     .response = &etcd_lease_keep_alive_response_type,
     .flags = RPC_CLIENT_STREAM | RPC_SERVER_STREAM | RPC_VITAL,
     .state_size = sizeof(struct keep_alive),
     .receive = keep_alive,
     .half_close = keep_alive_half_close,
     .close = keep_alive_close},
    {.path = "/etcdserverpb.Lease/LeaseTimeToLive",
     .request = &etcd_lease_time_to_live_request_type,
     .response = &etcd_lease_time_to_live_response_type,
     .state_size = sizeof(struct etcd_lease_time_to_live_response),
     .receive = time_to_live},
    {.path = "/etcdserverpb.Lease/LeaseLeases",
     .request = &etcd_empty_type,
     .response = &etcd_lease_leases_response_type,
     .state_size = sizeof(struct buffer),
     .receive = list_leases,
     .close = list_leases_close},
    {0},
};
