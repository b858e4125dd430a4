/* The methods of the Auth service that are one operation of coord/access/etcd_users.h each. */
#include "api/etcd/auth_messages.h"
#include "api/etcd/password_wait.h"

#include <openssl/evp.h>

static void respond(struct rpc *rpc, const struct call *call, void *context)
{
    (void)context;
    const struct etcd_auth_result *result = call->response.result;
    struct etcd_header header = rpc_header(rpc, call->response.revision);
    if (call->response.outcome == OUTCOME_PRECONDITION_FAILED) {
        rpc_finish(rpc, (struct rpc_status){RPC_FAILED_PRECONDITION, call->response.detail});
    } else if (call->response.outcome == OUTCOME_SENSELESS) {
        rpc_finish(rpc, (struct rpc_status){RPC_INVALID_ARGUMENT, call->response.detail});
    } else if (call->response.outcome != OUTCOME_OK) {
        rpc_fail_call(rpc, call);
    } else if (!result) {
        rpc_send(rpc, &(struct etcd_header_response){header});
    } else {
        struct etcd_auth_message response = {
            header, .roles = {.items = result->roles.items, .count = result->roles.count}};
        etcd_permissions_write(&response, result->permissions, rpc_arena(rpc));
        rpc_send(rpc, &response);
    }
}

static void submit(struct rpc *rpc, const char *name, const struct etcd_auth_args *args)
{
    const struct operation *operation = operation_by_name(slice_text(name));
    struct call *call = rpc_call_new(rpc, operation);
    call->request.args = record_copy(operation->args, args, &call->arena, NULL, NULL);
    rpc_submit(rpc, call, respond, NULL);
}

static void enable(struct rpc *rpc, const void *message)
{
    (void)message;
    submit(rpc, "etcd.enable", &(struct etcd_auth_args){0});
}

static void disable(struct rpc *rpc, const void *message)
{
    (void)message;
    submit(rpc, "etcd.disable", &(struct etcd_auth_args){0});
}

/* Defines the handler of a request that has only names. */
#define FORWARD(name)                                                                                        \
    static void name(struct rpc *rpc, const void *message)                                                   \
    {                                                                                                        \
        const struct etcd_auth_message *request = message;                                                   \
        submit(rpc, "etcd." #name, &(struct etcd_auth_args){.user = request->user, .role = request->role});  \
    }
FORWARD(user_get)
FORWARD(user_delete)
FORWARD(user_grant)
FORWARD(user_revoke)
FORWARD(role_add)
FORWARD(role_get)
FORWARD(role_delete)

static void role_grant(struct rpc *rpc, const void *message)
{
    const struct etcd_auth_message *request = message;
    struct etcd_auth_args args = {.role = request->role};
    struct key_permission permission;
    if (request->permission) {
        permission = etcd_permission_read(request->permission);
        args.permission = &permission;
    }
    submit(rpc, "etcd.role_grant", &args);
}

static void role_revoke(struct rpc *rpc, const void *message)
{
    const struct etcd_auth_message *request = message;
    struct key_permission keys = {.key = request->key, .range_end = request->range_end};
    submit(rpc, "etcd.role_revoke", &(struct etcd_auth_args){.role = request->role, .permission = &keys});
}

/* --- passwords --- */

struct new_password {
    struct password_wait wait;
    const char *operation;
    struct slice user;
};

static void hashed(struct rpc *rpc, struct slice hash)
{
    const struct new_password *state = rpc_state(rpc);
    if (hash.size)
        submit(rpc, state->operation, &(struct etcd_auth_args){.user = state->user, .password_hash = hash});
    else
        rpc_finish(rpc,
                   RPC_STATUS(INTERNAL, "coordd: the libcrypt of this node cannot compute bcrypt hashes"));
}

static void take_hash(struct rpc *rpc, struct slice base64)
{
    uint8_t hash[PASSWORD_HASH_SIZE];
    if (base64.size == sizeof hash / 3 * 4 &&
        EVP_DecodeBlock(hash, base64.data, (int)base64.size) == sizeof hash &&
        password_hash_is_valid(slice_of(hash, sizeof hash)))
        hashed(rpc, slice_of(hash, sizeof hash));
    else
        rpc_finish(
            rpc,
            RPC_STATUS(INVALID_ARGUMENT,
                       "coordd: hashedPassword must be a bcrypt hash in base64, with a cost of at most 16"));
}

static void set_password(struct rpc *rpc, const char *operation, const struct etcd_auth_message *request)
{
    *(struct new_password *)rpc_state(rpc) =
        (struct new_password){.operation = operation, .user = request->user};
    if (!request->password.size && request->password_hash.size)
        take_hash(rpc, request->password_hash);
    else if (password_is_valid(request->password))
        password_wait_begin(rpc, password_hash(rpc_address(rpc), request->password), hashed);
    else
        rpc_finish(rpc, RPC_STATUS(INVALID_ARGUMENT, "coordd: a password cannot contain a zero byte"));
}

static void user_add(struct rpc *rpc, const void *message)
{
    const struct etcd_auth_message *request = message;
    if (request->options && request->options->no_password)
        submit(rpc, "etcd.user_add", &(struct etcd_auth_args){.user = request->user});
    else
        set_password(rpc, "etcd.user_add", request);
}

/* As in etcd, an empty new password means that no password is accepted. */
static void user_password(struct rpc *rpc, const void *message)
{
    const struct etcd_auth_message *request = message;
    if (!request->password.size && !request->password_hash.size)
        submit(rpc, "etcd.user_password", &(struct etcd_auth_args){.user = request->user});
    else
        set_password(rpc, "etcd.user_password", request);
}

#define METHOD(name, request, response)                                                                      \
    "/etcdserverpb.Auth/" name, &etcd_##request##_type, &etcd_##response##_type
#define HASHES                                                                                               \
    .state_size = sizeof(struct new_password), .timer = password_wait_poll, .close = password_wait_close

const struct rpc_method etcd_user_methods[] = {
    {METHOD("AuthEnable", empty, header_response), .receive = enable},
    {METHOD("AuthDisable", empty, header_response), .receive = disable},
    {METHOD("UserAdd", user_add, header_response), .receive = user_add, HASHES},
    {METHOD("UserGet", user_name, user_roles), .receive = user_get},
    {METHOD("UserDelete", user_name, header_response), .receive = user_delete},
    {METHOD("UserChangePassword", user_password, header_response), .receive = user_password, HASHES},
    {METHOD("UserGrantRole", user_grant, header_response), .receive = user_grant},
    {METHOD("UserRevokeRole", user_revoke, header_response), .receive = user_revoke},
    {METHOD("RoleAdd", role_add, header_response), .receive = role_add},
    {METHOD("RoleGet", role_name, role_permissions), .receive = role_get},
    {METHOD("RoleDelete", role_name, header_response), .receive = role_delete},
    {METHOD("RoleGrantPermission", role_grant, header_response), .receive = role_grant},
    {METHOD("RoleRevokePermission", role_revoke, header_response), .receive = role_revoke},
    {0},
};
