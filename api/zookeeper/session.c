/* Opens, moves and renews the session of a connection. */
#include "api/zookeeper/port.h"

#include "api/zookeeper/reply.h"
#include "base/blake2b.h"
#include "base/check.h"
#include "base/memory.h"
#include "base/min_max.h"

#include <openssl/rand.h>

/* --- connecting --- */

void zk_session_supersede(uint64_t session, uint64_t number)
{
    struct zk_client *client = map_get(&zk_thread.sessions, session);
    if (client && client->number < number && !client->closes) zk_client_end(client, ZK_END_SESSION);
}

static void report_expiry(struct zk_client *client)
{
    zk_write_connected(&client->connect, 0, 0, &client->order.output.buffer);
    client->last_reply = true;
    zk_client_end(client, ZK_END_SESSION);
}

static void connect_failed(struct exchange *exchange, const struct problem *problem)
{
    struct zk_client *client = CONTAINER_OF(exchange, struct zk_client, work);
    exchange_close(exchange);
    if (problem->outcome == OUTCOME_LEASE_OVER)
        report_expiry(client);
    else if (problem->outcome == OUTCOME_NO_LEADER) /* The client loses nothing by trying another node. */
        zk_client_end(client, ZK_END_NODE);
    else if (zk_call_may_repeat(client, true, problem))
        zk_call_postpone(client);
}

static void connected(struct exchange *exchange, struct call *call)
{
    struct zk_client *client = CONTAINER_OF(exchange, struct zk_client, work);
    const struct znode_connected *result = call->response.result;
    if (!zk_call_succeeded(exchange, call) || client->phase == ZK_ENDED) return;
    const struct zk_client *other = map_get(&zk_thread.sessions, result->session);
    if (other && other->number > result->connection) {
        zk_client_end(client, ZK_END_SESSION);
        return;
    }
    zk_session_supersede(result->session, result->connection);
    map_put(&zk_thread.sessions, result->session, client);
    client->phase = ZK_CONNECTED;
    client->session = result->session;
    client->number = result->connection;
    client->order.revision = call->response.revision;
    client->stalled_ms = 0;
    client->keepalive.timeout_ms = result->timeout_ms;
    zk_keepalive_begin(&client->keepalive, call->request.arrived_ms);
    zk_keepalive_confirm(&client->keepalive, zk_now_ms());
    zk_roster_join(&zk_thread.port->roster, &client->entry, &client->connection, result);
    zk_write_connected(&client->connect, result->session, result->timeout_ms, &client->order.output.buffer);
    zk_client_wake(client);
}

/* A session opens before its client can authenticate. On a secured node, an address therefore gets new sessions only
 * as often as it may present wrong credentials. */
static bool opens_too_many(struct zk_client *client)
{
    return zk_port_is_secured() && !client->connect.session && !client->identity.verified &&
           zk_call_exceeds_attempts(client);
}

static void submit_connect(struct zk_client *client)
{
    static const struct protocol protocol = {
        .encode_response = zk_call_no_encoding, .send_response = connected, .send_error = connect_failed};
    const struct zookeeper_options *options = &zk_thread.port->options;
    struct zk_connect_request *request = &client->connect;
    struct request_info info = zk_call_info(client);
    struct call *call = zk_call_new(operation_znode_connect, NULL);
    if (!request->session) CHECK(RAND_bytes(request->password, sizeof request->password) == 1);
    struct blake2b digest = blake2b(slice_of(request->password, sizeof request->password));
    uint64_t wanted_ms = request->timeout_ms > 0 ? (uint64_t)request->timeout_ms : 0;
    *(struct znode_connect_args *)call->request.args = (struct znode_connect_args){
        .session = request->session,
        .timeout_ms = lesser(larger(wanted_ms, options->timeout_min_ms), options->timeout_max_ms),
        .password = arena_copy(&call->arena, slice_of(digest.bytes, sizeof digest.bytes)),
        .client = connection_address(&client->connection.client, &call->arena)};
    zk_call_submit(&client->work, &client->connection.client, &protocol, call, &info);
}

/* A node whose feed does not open must not take a session over. Neither must one that would reject the session's
 * requests because of its own settings: clients fail over after a disconnection, but give up after AuthRequired. */
void zk_session_connect(struct zk_client *client)
{
    if (client->work.operation || !zk_feed_ensure()) return;
    if (dispatcher_view(&zk_thread.loop->dispatcher)->zookeeper_closed_since_start)
        zk_client_end(client, ZK_END_NODE);
    else if (opens_too_many(client))
        zk_call_postpone(client);
    else
        submit_connect(client);
}

/* --- renewing --- */

static struct call *renewal_of(const struct zk_client *client)
{
    return zk_call_new(operation_znode_renew,
                       &(struct znode_call){.session = client->session, .connection = client->number});
}

/* After half of the timeout, the client needs the other half to reach a healthy node. */
static void renewal_failed(struct exchange *exchange, const struct problem *problem)
{
    struct zk_client *client = CONTAINER_OF(exchange, struct zk_client, renewal);
    struct zk_keepalive *keepalive = &client->keepalive;
    exchange_close(exchange);
    zk_keepalive_fail(keepalive, zk_now_ms() + ZK_RETRY_MS);
    zk_client_wake(client);
    if (client->closes || !zk_call_may_repeat(client, false, problem)) return;
    if (problem->outcome == OUTCOME_NO_LEADER &&
        zk_now_ms() >= keepalive->confirmed_ms + keepalive->timeout_ms / 2)
        zk_client_end(client, ZK_END_NODE);
}

static void renewed(struct exchange *exchange, struct call *call)
{
    struct zk_client *client = CONTAINER_OF(exchange, struct zk_client, renewal);
    if (!zk_call_succeeded(exchange, call)) return;
    zk_keepalive_confirm(&client->keepalive, zk_now_ms());
    zk_client_wake(client);
}

void zk_session_renew(struct zk_client *client)
{
    static const struct protocol protocol = {
        .encode_response = zk_call_no_encoding, .send_response = renewed, .send_error = renewal_failed};
    struct request_info info = zk_call_info(client);
    zk_keepalive_begin(&client->keepalive, zk_now_ms());
    zk_call_submit(&client->renewal, &client->connection.client, &protocol, renewal_of(client), &info);
}

/* --- leaving --- */

static void free_exchange(struct exchange *exchange, const struct problem *problem)
{
    (void)problem;
    exchange_close(exchange);
    free(exchange);
}

static void renewed_finally(struct exchange *exchange, struct call *call)
{
    (void)call;
    free_exchange(exchange, NULL);
}

/* A client may count on the whole timeout after its last request, for which no renewal has been confirmed yet. */
void zk_session_leave(struct zk_client *client)
{
    static const struct protocol protocol = {.encode_response = zk_call_no_encoding,
                                             .send_response = renewed_finally,
                                             .send_error = free_exchange};
    exchange_close(&client->renewal);
    if (!client->session || map_get(&zk_thread.sessions, client->session) != client) return;
    map_remove(&zk_thread.sessions, client->session);
    if (!client->last_reply && (client->keepalive.active || client->keepalive.began_ms))
        zk_call_submit_own(memory_new(sizeof(struct exchange)), &protocol, renewal_of(client));
}
