#include "api/etcd/gateway.h"

#include "api/etcd/schema.h"
#include "base/json_read.h"

/* --- paths --- */

/* The table includes the methods that coordd does not implement, so that their errors can give advice. */
static const struct gateway_route routes[] = {
    {"kv/range", "/etcdserverpb.KV/Range", false},
    {"kv/put", "/etcdserverpb.KV/Put", false},
    {"kv/txn", "/etcdserverpb.KV/Txn", false},
    {"kv/deleterange", "/etcdserverpb.KV/DeleteRange", false},
    {"kv/compaction", "/etcdserverpb.KV/Compact", false},
    {"watch", "/etcdserverpb.Watch/Watch", .waits = true},
    {"lease/keepalive", "/etcdserverpb.Lease/LeaseKeepAlive", false},
    {"lease/grant", "/etcdserverpb.Lease/LeaseGrant", false},
    {"lease/revoke", "/etcdserverpb.Lease/LeaseRevoke", false},
    {"lease/timetolive", "/etcdserverpb.Lease/LeaseTimeToLive", false},
    {"lease/leases", "/etcdserverpb.Lease/LeaseLeases", false},
    {"kv/lease/revoke", "/etcdserverpb.Lease/LeaseRevoke", false},
    {"kv/lease/timetolive", "/etcdserverpb.Lease/LeaseTimeToLive", false},
    {"kv/lease/leases", "/etcdserverpb.Lease/LeaseLeases", false},
    {"lock/lock", "/v3lockpb.Lock/Lock", .waits = true},
    {"lock/unlock", "/v3lockpb.Lock/Unlock", false},
    {"election/campaign", "/v3electionpb.Election/Campaign", .waits = true},
    {"election/proclaim", "/v3electionpb.Election/Proclaim", false},
    {"election/leader", "/v3electionpb.Election/Leader", false},
    {"election/observe", "/v3electionpb.Election/Observe", .waits = true},
    {"election/resign", "/v3electionpb.Election/Resign", false},
    {"cluster/member/list", "/etcdserverpb.Cluster/MemberList", false},
    {"cluster/member/add", "/etcdserverpb.Cluster/MemberAdd", false},
    {"cluster/member/remove", "/etcdserverpb.Cluster/MemberRemove", false},
    {"cluster/member/update", "/etcdserverpb.Cluster/MemberUpdate", false},
    {"cluster/member/promote", "/etcdserverpb.Cluster/MemberPromote", false},
    {"maintenance/status", "/etcdserverpb.Maintenance/Status", false},
    {"maintenance/alarm", "/etcdserverpb.Maintenance/Alarm", false},
    {"maintenance/defragment", "/etcdserverpb.Maintenance/Defragment", false},
    {"maintenance/hash", "/etcdserverpb.Maintenance/Hash", false},
    {"maintenance/hashkv", "/etcdserverpb.Maintenance/HashKV", false},
    {"maintenance/snapshot", "/etcdserverpb.Maintenance/Snapshot", .waits = true},
    {"maintenance/transfer-leadership", "/etcdserverpb.Maintenance/MoveLeader", false},
    {"maintenance/downgrade", "/etcdserverpb.Maintenance/Downgrade", false},
    {"auth/authenticate", "/etcdserverpb.Auth/Authenticate", false},
    {"auth/enable", "/etcdserverpb.Auth/AuthEnable", false},
    {"auth/disable", "/etcdserverpb.Auth/AuthDisable", false},
    {"auth/status", "/etcdserverpb.Auth/AuthStatus", false},
    {"auth/user/add", "/etcdserverpb.Auth/UserAdd", false},
    {"auth/user/get", "/etcdserverpb.Auth/UserGet", false},
    {"auth/user/list", "/etcdserverpb.Auth/UserList", false},
    {"auth/user/delete", "/etcdserverpb.Auth/UserDelete", false},
    {"auth/user/changepw", "/etcdserverpb.Auth/UserChangePassword", false},
    {"auth/user/grant", "/etcdserverpb.Auth/UserGrantRole", false},
    {"auth/user/revoke", "/etcdserverpb.Auth/UserRevokeRole", false},
    {"auth/role/add", "/etcdserverpb.Auth/RoleAdd", false},
    {"auth/role/get", "/etcdserverpb.Auth/RoleGet", false},
    {"auth/role/list", "/etcdserverpb.Auth/RoleList", false},
    {"auth/role/delete", "/etcdserverpb.Auth/RoleDelete", false},
    {"auth/role/grant", "/etcdserverpb.Auth/RoleGrantPermission", false},
    {"auth/role/revoke", "/etcdserverpb.Auth/RoleRevokePermission", false},
};

const struct gateway_route *gateway_route_find(struct slice path)
{
    if (slice_take_until(&path, '/').size) return NULL;
    struct slice version = slice_take_until(&path, '/');
    if (!slice_is(version, "v3") && !slice_is(version, "v3beta") && !slice_is(version, "v3alpha"))
        return NULL;
    for (size_t i = 0; i < sizeof routes / sizeof *routes; i++)
        if (slice_is(path, routes[i].path)) return &routes[i];
    return NULL;
}

struct problem gateway_route_problem(const struct gateway_route *route, struct slice http_method)
{
    if (!route)
        return (struct problem){.outcome = OUTCOME_ROUTE_NOT_FOUND,
                                .detail = SLICE("etcd's JSON gateway has no such path; gRPC needs HTTP/2, "
                                                "and coordd's own API is served at the address in --listen")};
    if (slice_is(http_method, "POST")) return (struct problem){0};
    return (struct problem){.outcome = OUTCOME_METHOD_NOT_ALLOWED,
                            .detail = SLICE("this method is not allowed on this path; use POST"),
                            .allow = "POST"};
}

/* --- messages --- */

bool gateway_deliver(struct rpc *rpc, const struct etcd_type *type, struct slice json, struct arena *arena)
{
    struct etcd_decode_error error;
    struct arena mark = *arena;
    const void *message = etcd_decode_json(type, json, arena, &error);
    if (arena == rpc_arena(rpc) && !rpc_keep_decoded(rpc, mark, json.size)) return false;
    if (message)
        rpc_receive(rpc, message, etcd_protobuf_size(type, message));
    else if (error.too_complex)
        rpc_finish(rpc, ETCD_TOO_MANY_OPS);
    else
        rpc_finish(rpc, (struct rpc_status){RPC_INVALID_ARGUMENT, error.text});
    return message != NULL;
}

/* Returns the position after the string whose contents begin at `at`, or the end of the text. */
static size_t skip_string(struct slice text, size_t at)
{
    for (const uint8_t *quote; (quote = memchr(text.data + at, '"', text.size - at));) {
        const uint8_t *backslashes = quote;
        while (backslashes[-1] == '\\') backslashes--; /* The opening quote stops this. */
        at = (size_t)(quote - text.data) + 1;
        if ((quote - backslashes) % 2 == 0) return at;
    }
    return text.size;
}

struct slice gateway_take_message(struct slice *body)
{
    struct slice text = json_trim(*body);
    size_t size = 0, depth = 0;
    while (size < text.size) {
        uint8_t byte = text.data[size++];
        if (byte == '"')
            size = skip_string(text, size);
        else if (byte == '{' || byte == '[')
            depth++;
        else if ((byte == '}' || byte == ']') && depth-- <= 1)
            break;
    }
    *body = size ? slice_skip(text, size) : text;
    return slice_of(text.data, size);
}

void gateway_write_response(const struct etcd_type *type, const void *message, bool stream,
                            struct buffer *out)
{
    if (stream) buffer_add_text(out, "{\"result\":");
    etcd_encode_json(type, message, out);
    if (stream) buffer_add_text(out, "}\n");
}

/* --- errors --- */

static const struct {
    int status;
    const char *reason;
} http_statuses[RPC_CODES] = {
    [RPC_OK] = {200, "OK"},
    [RPC_CANCELLED] = {408, "Request Timeout"},
    [RPC_UNKNOWN] = {500, "Internal Server Error"},
    [RPC_INVALID_ARGUMENT] = {400, "Bad Request"},
    [RPC_DEADLINE_EXCEEDED] = {504, "Gateway Timeout"},
    [RPC_NOT_FOUND] = {404, "Not Found"},
    [RPC_ALREADY_EXISTS] = {409, "Conflict"},
    [RPC_PERMISSION_DENIED] = {403, "Forbidden"},
    [RPC_RESOURCE_EXHAUSTED] = {429, "Too Many Requests"},
    [RPC_FAILED_PRECONDITION] = {412, "Precondition Failed"},
    [RPC_ABORTED] = {409, "Conflict"},
    [RPC_OUT_OF_RANGE] = {400, "Bad Request"},
    [RPC_UNIMPLEMENTED] = {501, "Not Implemented"},
    [RPC_INTERNAL] = {500, "Internal Server Error"},
    [RPC_UNAVAILABLE] = {503, "Service Unavailable"},
    [RPC_DATA_LOSS] = {500, "Internal Server Error"},
    [RPC_UNAUTHENTICATED] = {401, "Unauthorized"},
};

/* Clients read different fields, depending on the version of etcd for which they were written, so an error has
 * the fields of all versions. */
int gateway_write_error(struct rpc_status status, bool stream, struct buffer *out)
{
    struct json json = {.out = out};
    json_open(&json, '{');
    json_key(&json, "error");
    if (stream) {
        json_open(&json, '{');
        json_key(&json, "grpc_code");
        json_uint(&json, status.code);
        json_key(&json, "http_code");
        json_int(&json, http_statuses[status.code].status);
        json_string_field(&json, "http_status", http_statuses[status.code].reason);
    } else {
        etcd_json_string(&json, status.message);
    }
    json_key(&json, "message");
    etcd_json_string(&json, status.message);
    json_key(&json, "code");
    json_uint(&json, status.code);
    buffer_add_text(out, stream ? "}}\n" : "}");
    return http_statuses[status.code].status;
}

int gateway_write_problem(const struct problem *problem, struct buffer *out)
{
    if (problem->outcome == OUTCOME_BODY_TOO_LARGE)
        return gateway_write_error(ETCD_REQUEST_TOO_LARGE, false, out);
    const struct outcome_facts *facts = outcome_facts(problem->outcome);
    struct rpc_status status = {RPC_INVALID_ARGUMENT,
                                problem->detail.size ? problem->detail : slice_text(facts->title)};
    for (enum rpc_code code = RPC_NOT_FOUND; code < RPC_CODES; code++)
        if (facts->status != 400 && http_statuses[code].status == facts->status) status.code = code;
    if (problem->outcome == OUTCOME_METHOD_NOT_ALLOWED) status.code = RPC_UNIMPLEMENTED;
    gateway_write_error(status, false, out);
    return facts->status;
}
