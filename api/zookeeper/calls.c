/* Submits the port's calls, and decides what their failures mean for a client. */
#include "api/zookeeper/port.h"

#include "base/resource.h"
#include "coord/access/metrics_access.h"
#include "coord/codec/record_bounds.h"

struct call *zk_call_new(const struct operation *operation, const void *args)
{
    struct call *call = call_new();
    call->request.operation = operation;
    call->request.args = args ? record_copy(operation->args, args, &call->arena, NULL, NULL)
                              : record_with_defaults(operation->args, &call->arena);
    return call;
}

struct request_info zk_call_info(const struct zk_client *client)
{
    return (struct request_info){.authorization = buffer_slice(&client->identity.authorization),
                                 .certificate = connection_certificate(&client->connection),
                                 .sasl = zk_identity_sasl_name(&client->identity),
                                 .path = SLICE(ZNODE_PREFIX),
                                 .decoded_is_counted = true,
                                 .paced = true};
}

void zk_call_submit(struct exchange *exchange, struct client_connection *connection,
                    const struct protocol *protocol, struct call *call, const struct request_info *info)
{
    const struct operation *operation = call->request.operation;
    struct problem problem = {0};
    struct exchange admission;
    exchange_open(&admission, connection);
    if (!call->request.caller) call_identify(&admission, call, info);
    if (operation != &operation_metrics_read)
        call->request.entrance.is_anonymous = false; /* See zk_port_is_closed. */
    bool admitted = call_is_vital(operation) ||
                    exchange_admit(&admission, call->request.caller, info->body_size, &problem) == QUOTA_OK;
    exchange_open_part(exchange, &admission, protocol);
    if (admitted && call_prepare(exchange, call, info, &problem)) {
        exchange_count_received(exchange, info->body_size);
        call_submit(exchange, call);
        return;
    }
    exchange_count_unsubmitted(exchange, operation, problem.outcome);
    protocol->send_error(exchange, &problem);
    call_free(call);
}

/* The ID belongs to no admin token, so no rotation revokes it. */
void zk_call_submit_own(struct exchange *exchange, const struct protocol *protocol, struct call *call)
{
    static const uint8_t id[ADMIN_ID_SIZE];
    static const struct caller node = {.kind = CALLER_ADMIN, .key = {id, sizeof id}};
    call->request.caller = &node;
    zk_call_submit(exchange, &zk_thread.own, protocol, call, &(struct request_info){0});
}

size_t zk_call_no_encoding(struct exchange *exchange, const struct call *call)
{
    (void)exchange, (void)call;
    return 0;
}

bool zk_call_succeeded(struct exchange *exchange, const struct call *call)
{
    struct problem problem = {.outcome = call->response.outcome, .detail = call->response.detail};
    bool succeeded = outcome_facts(problem.outcome)->status < 300;
    if (succeeded)
        exchange_close(exchange);
    else
        exchange->protocol->send_error(exchange, &problem);
    return succeeded;
}

/* An error reply would claim that a write has not happened. Only a lost connection leaves that open. */
bool zk_call_may_repeat(struct zk_client *client, bool writes, const struct problem *problem)
{
    switch ((int)problem->outcome) {
    case OUTCOME_OVERLOADED:
    case OUTCOME_NO_LEADER:
    case OUTCOME_TOO_MANY_REQUESTS:
    case OUTCOME_ACCESS_BEGINS:
    case OUTCOME_ISSUER_CHANGED:
        return true;
    case OUTCOME_NO_QUORUM:
    case OUTCOME_OUTCOME_UNKNOWN:
    case OUTCOME_MIN_REVISION_AHEAD:
        if (!writes) return true;
        break;
    case OUTCOME_LEASE_OVER:
    case OUTCOME_STALE_TOKEN:
        zk_client_end(client, ZK_END_SESSION);
        return false;
    default:
        break;
    }
    zk_call_report(client, problem);
    zk_client_end(client, problem->outcome == OUTCOME_UNAUTHENTICATED ? ZK_END_AUTHENTICATION : ZK_END_NODE);
    return false;
}

void zk_call_report(const struct zk_client *client, const struct problem *problem)
{
    if (problem->outcome == OUTCOME_SHUTTING_DOWN) return;
    zk_client_report(client, problem->detail.size ? problem->detail
                                                  : slice_text(outcome_facts(problem->outcome)->title));
}

void zk_call_stall(struct zk_client *client)
{
    if (!client->stalled_ms) client->stalled_ms = zk_now_ms();
    if (!client->session || zk_now_ms() < client->stalled_ms + client->keepalive.timeout_ms) return;
    zk_client_report(client, SLICE("a request could not start within the session timeout, because the node "
                                   "lacks memory, is overloaded, or limits the client's rate"));
    zk_client_end(client, ZK_END_LIMIT);
}

bool zk_call_exceeds_attempts(struct zk_client *client)
{
    if (!client_connection_count_error(&client->connection.client, true)) return false;
    if (!client->stalled_ms) resource_count_rejection(RESOURCE_ADDRESS_ERRORS);
    return true;
}

void zk_call_postpone(struct zk_client *client)
{
    client->retry_ms = zk_now_ms() + ZK_RETRY_MS;
    zk_call_stall(client);
    zk_client_wake(client);
}
