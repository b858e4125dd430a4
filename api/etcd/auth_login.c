/* Authenticate. The password is either that of the named user, or a coordd token, which alone determines the
 * identity. The response has the user's secret or the same token, and the client sends that with each later
 * request. There is no session, so it works on every node. */
#include "api/etcd/password_wait.h"
#include "coord/access/auth.h"
#include "coord/access/etcd_users.h"

#include <openssl/sha.h>

struct login {
    struct password_wait wait;
    const struct etcd_authenticate_request *request;
    bool tried_token, tried_user, stale;
    const struct etcd_auth_result *user;
    uint64_t revision;
    struct slice token;
};

static void try_next(struct rpc *rpc);

static void send_token(struct rpc *rpc, uint64_t revision)
{
    const struct login *login = rpc_state(rpc);
    rpc_send(rpc, &(struct etcd_authenticate_response){rpc_header(rpc, revision), login->token});
}

/* --- the password as a token --- */

/* Clients authenticate before Status and MemberList, which must work without a quorum. The response grants
 * nothing, but an outdated state must not call a token wrong. */
static void checked_locally(struct rpc *rpc, const struct call *call, void *context)
{
    (void)context;
    if (call->response.outcome == OUTCOME_OK)
        send_token(rpc, call->response.revision);
    else
        try_next(rpc);
}

static void token_checked(struct rpc *rpc, const struct call *call, void *context)
{
    struct login *login = context;
    const struct auth_me *me = call->response.result;
    if (call->response.outcome == OUTCOME_UNAUTHENTICATED) {
        try_next(rpc);
    } else if (call->response.outcome == OUTCOME_NO_LEADER) {
        login->stale = true;
        rpc_identify(rpc, checked_locally);
    } else if (call->response.outcome != OUTCOME_OK) {
        rpc_fail_call(rpc, call);
    } else if (!me->access_control) {
        rpc_finish(rpc, ETCD_AUTH_NOT_ENABLED); /* Clients then continue without a token. */
    } else {
        send_token(rpc, call->response.revision);
    }
}

static void try_token(struct rpc *rpc, struct login *login)
{
    login->tried_token = true;
    login->token = login->request->password;
    if (login->stale)
        rpc_identify(rpc, checked_locally);
    else
        rpc_submit(rpc, rpc_call_new(rpc, operation_by_name(SLICE("auth.me"))), token_checked, login);
}

/* --- the password of a user --- */

static struct call *call_as_server(struct rpc *rpc, const char *operation)
{
    static const struct caller server = {.kind = CALLER_ADMIN};
    const struct login *login = rpc_state(rpc);
    struct call *call = rpc_call_new(rpc, operation_by_name(slice_text(operation)));
    call->request.caller = &server;
    ((struct etcd_auth_args *)call->request.args)->user = arena_copy(&call->arena, login->request->name);
    return call;
}

static void enrolled(struct rpc *rpc, const struct call *call, void *context)
{
    (void)context;
    if (call->response.outcome == OUTCOME_OK)
        send_token(rpc, call->response.revision);
    else if (call->response.outcome == OUTCOME_PRECONDITION_FAILED)
        try_next(rpc);
    else
        rpc_fail_call(rpc, call);
}

static void password_checked(struct rpc *rpc, struct slice secret)
{
    struct login *login = rpc_state(rpc);
    uint8_t bytes[SHA256_DIGEST_LENGTH];
    struct slice digest = slice_of(SHA256(secret.data, secret.size, bytes), sizeof bytes);
    login->token = secret;
    if (!secret.size) {
        try_next(rpc);
    } else if (slice_equal(digest, login->user->digest)) {
        send_token(rpc, login->revision);
    } else {
        struct call *call = call_as_server(rpc, "etcd.enroll");
        struct etcd_auth_args *args = call->request.args;
        args->salt = arena_copy(&call->arena, login->user->salt);
        args->digest = arena_copy(&call->arena, digest);
        rpc_submit(rpc, call, enrolled, NULL);
    }
}

static void try_user(struct rpc *rpc, struct login *login);

static void user_found(struct rpc *rpc, const struct call *call, void *context)
{
    struct login *login = context;
    const struct etcd_auth_result *user = call->response.result;
    struct slice password = login->request->password;
    enum outcome outcome = call->response.outcome;
    if (outcome == OUTCOME_NO_LEADER && !login->stale) {
        login->stale = true;
        try_user(rpc, login);
    } else if (outcome_facts(outcome)->retryable) {
        rpc_fail_call(rpc, call);
    } else if (outcome != OUTCOME_OK || !password_hash_is_valid(user->password_hash) ||
               !password_is_valid(password)) {
        try_next(rpc);
    } else {
        login->user = record_copy(call->response.shape, user, rpc_arena(rpc), NULL, NULL);
        login->revision = call->response.revision;
        password_wait_begin(rpc, password_check(rpc_address(rpc), password, user->password_hash, user->salt),
                            password_checked);
    }
}

static void try_user(struct rpc *rpc, struct login *login)
{
    struct call *call = call_as_server(rpc, "etcd.login");
    login->tried_user = true;
    call->request.stale = login->stale;
    rpc_submit(rpc, call, user_found, login);
}

/* --- the method --- */

static void try_next(struct rpc *rpc)
{
    struct login *login = rpc_state(rpc);
    if (!login->tried_user)
        try_user(rpc, login);
    else if (!login->tried_token)
        try_token(rpc, login);
    else
        rpc_finish(rpc, login->stale ? ETCD_NO_LEADER : ETCD_AUTH_FAILED);
}

/* This decides only the order. A token should not wait for bcrypt, and a correct password should not be logged as
 * a denied token. */
static bool looks_like_a_token(struct rpc *rpc, struct slice password)
{
    struct call *call = rpc_call_new(rpc, operation_by_name(SLICE("auth.me")));
    bool is_admin = call->request.caller->kind == CALLER_ADMIN;
    call_free(call);
    return is_admin || slice_starts_with(password, SLICE("coordd_")) ||
           slice_starts_with(password, SLICE("eyJ"));
}

static void authenticate(struct rpc *rpc, const void *message)
{
    struct login *login = rpc_state(rpc);
    login->request = message;
    rpc_set_token(rpc, login->request->password);
    if (looks_like_a_token(rpc, login->request->password))
        try_token(rpc, login);
    else
        try_user(rpc, login);
}

const struct rpc_method etcd_login_methods[] = {
    {.path = "/etcdserverpb.Auth/Authenticate",
     .request = &etcd_authenticate_request_type,
     .response = &etcd_authenticate_response_type,
     .state_size = sizeof(struct login),
     .receive = authenticate,
     .timer = password_wait_poll,
     .close = password_wait_close},
    {0},
};
