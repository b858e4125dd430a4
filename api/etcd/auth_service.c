/* The Auth service, which has only Authenticate. The password is a coordd token, which alone determines the
 * identity, so the user name is ignored. The response returns the same token, and the client sends it with
 * each later request. There is no session, so the token works on every node until it expires or is
 * revoked. */
#include "api/etcd/rpc.h"

#include "coord/access/auth.h"

static void checked(struct rpc *rpc, const struct call *call, void *context)
{
    (void)context;
    struct etcd_authenticate_response *response = rpc_state(rpc);
    const struct auth_me *me = call->response.result;
    if (call->response.outcome == OUTCOME_UNAUTHENTICATED) {
        rpc_finish(rpc, ETCD_AUTH_FAILED);
    } else if (call->response.outcome != OUTCOME_OK) {
        rpc_fail_call(rpc, call);
    } else if (!me->access_control) {
        rpc_finish(rpc, ETCD_AUTH_NOT_ENABLED); /* Clients then continue without a token. */
    } else {
        response->header = rpc_header(rpc, call->response.revision);
        rpc_send(rpc, response);
    }
}

static void authenticate(struct rpc *rpc, const void *message)
{
    const struct etcd_authenticate_request *request = message;
    struct etcd_authenticate_response *response = rpc_state(rpc);
    /* An empty password must be an invalid token. Without any token, the caller would be anonymous. */
    response->token = request->password.size ? request->password : SLICE("");
    rpc_set_token(rpc, response->token);
    rpc_submit(rpc, rpc_call_new(rpc, operation_by_name(SLICE("auth.me"))), checked, NULL);
}

const struct rpc_method etcd_auth_methods[] = {
    {.path = "/etcdserverpb.Auth/Authenticate",
     .request = &etcd_authenticate_request_type,
     .response = &etcd_authenticate_response_type,
     .state_size = sizeof(struct etcd_authenticate_response),
     .receive = authenticate},
    {0},
};
