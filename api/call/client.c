/* Connections and exchanges, and the quotas and slots that they use. */

#include "api/call/call_internal.h"
#include "api/call/accounting.h"
#include "base/resource.h"

enum {
    BAD_CREDENTIAL_WEIGHT = 10, /* A wrong credential counts as this many errors, to slow down guessing. */
};

static struct quota *quota_of(const struct client_connection *connection)
{
    return connection->dispatcher->shared->quota;
}

/* --- connections --- */

void client_connection_open(struct client_connection *connection, struct dispatcher *dispatcher,
                            const struct protocol *protocol, uint64_t address)
{
    *connection =
        (struct client_connection){.dispatcher = dispatcher, .protocol = protocol, .address = address};
    dispatcher->connection_count++;
}

static void release_owner(struct client_connection *connection)
{
    if (connection->owner) quota_release(quota_of(connection), connection->owner, QUOTA_CONNECTIONS);
    connection->owner = 0;
}

void client_connection_close(struct client_connection *connection)
{
    while (connection->exchanges.first) exchange_close(connection->exchanges.first);
    release_owner(connection);
    connection->dispatcher->connection_count--;
}

bool client_connection_count_error(struct client_connection *connection, bool unauthenticated)
{
    return quota_refusal(quota_of(connection), connection->address,
                         unauthenticated ? BAD_CREDENTIAL_WEIGHT : 1,
                         dispatcher_now_ns(connection->dispatcher));
}

/* --- quotas --- */

static void reject(const struct quota_answer *answer, struct problem *problem)
{
    static const enum resource resources[] = {[QUOTA_CONNECTIONS] = RESOURCE_CLIENT_CONNECTIONS,
                                              [QUOTA_WAITING] = RESOURCE_CLIENT_WAITS,
                                              [QUOTA_REQUESTS] = RESOURCE_CLIENT_REQUESTS,
                                              [QUOTA_BYTES] = RESOURCE_CLIENT_BYTES};
    resource_count_rejection(resources[answer->over]);
    problem->outcome = OUTCOME_TOO_MANY_REQUESTS;
    problem->detail = slice_text(resource_table[resources[answer->over]].message);
    problem->limit = answer->limit;
    problem->retry_s = answer->retry_s;
}

/* If access control is on, the credential identifies the client, because the node rejects invented ones.
 * Otherwise the address does. */
uint64_t client_of(const struct client_connection *connection, const struct caller *caller)
{
    if (!quota_is_on(quota_of(connection)) || (caller && caller->kind == CALLER_ADMIN)) return 0;
    bool known = caller && dispatcher_view(connection->dispatcher)->access_on;
    uint64_t number = known ? caller_number(caller, &connection->dispatcher->digests) : 0;
    return number ? number : connection->address;
}

/* A connection counts against the client that used it last, because a proxy reuses its connections for
 * different clients. */
static struct quota_answer set_owner(struct client_connection *connection, uint64_t client)
{
    if (connection->owner == client) return (struct quota_answer){.over = QUOTA_OK};
    struct quota_answer answer = quota_open(quota_of(connection), client, QUOTA_CONNECTIONS);
    if (answer.over != QUOTA_OK) return answer;
    release_owner(connection);
    connection->owner = client;
    return answer;
}

enum quota_kind exchange_admit(struct exchange *exchange, const struct caller *caller, size_t body_size,
                               struct problem *problem)
{
    struct client_connection *connection = exchange->connection;
    struct quota *quota = quota_of(connection);
    uint64_t client = client_of(connection, caller);
    if (client) {
        struct quota_answer answer = set_owner(connection, client);
        if (answer.over == QUOTA_OK)
            answer = quota_request(quota, client, body_size, dispatcher_now_ns(connection->dispatcher));
        if (answer.over != QUOTA_OK) {
            accounting_identify(exchange, caller);
            reject(&answer, problem);
            return answer.over;
        }
        exchange->client = client;
    }
    exchange->admitted = true;
    return QUOTA_OK;
}

void exchange_count_sent(struct exchange *exchange, size_t bytes)
{
    struct dispatcher *dispatcher = exchange->connection->dispatcher;
    metric_add(&dispatcher->metrics->body_bytes_out, bytes);
    accounting_sent(exchange, bytes);
    if (exchange->client)
        quota_bytes(dispatcher->shared->quota, exchange->client, bytes, dispatcher_now_ns(dispatcher));
}

/* --- exchanges --- */

void exchange_open(struct exchange *exchange, struct client_connection *connection)
{
    *exchange = (struct exchange){.connection = connection, .protocol = connection->protocol};
}

void exchange_open_part(struct exchange *exchange, const struct exchange *whole,
                        const struct protocol *protocol)
{
    *exchange = (struct exchange){.connection = whole->connection,
                                  .protocol = protocol,
                                  .client = whole->client,
                                  .client_key = whole->client_key,
                                  .admitted = true};
}

void exchange_move(struct exchange *exchange, struct client_connection *connection)
{
    if (exchange->operation) {
        CHAIN_REMOVE(&exchange->connection->exchanges, exchange, link);
        CHAIN_PREPEND(&connection->exchanges, exchange, link);
    }
    exchange->connection = connection;
}

bool exchange_take_waiting_slot(struct exchange *exchange, struct problem *problem)
{
    if (!exchange->client) return true;
    struct quota_answer answer = quota_open(quota_of(exchange->connection), exchange->client, QUOTA_WAITING);
    exchange->has_waiting_slot = answer.over == QUOTA_OK;
    if (!exchange->has_waiting_slot) reject(&answer, problem);
    return exchange->has_waiting_slot;
}

bool exchange_take_backup_slot(struct exchange *exchange, struct problem *problem)
{
    exchange->has_backup_slot = resource_try_reserve(RESOURCE_BACKUPS, 1);
    if (exchange->has_backup_slot) return true;
    *problem = problem_overloaded(RESOURCE_BACKUPS, NULL);
    problem->limit = resource_limit(RESOURCE_BACKUPS);
    return false;
}

void exchange_close(struct exchange *exchange)
{
    if (!exchange->operation) return;
    struct dispatcher *dispatcher = exchange->connection->dispatcher;
    if (exchange->stream) stream_detach(exchange->stream);
    if (exchange->call) {
        accounting_abandoned(exchange);
        call_cancel(exchange);
    }
    /* The node keeps the file of a backup until it gets this notice. */
    if (exchange->backup_call)
        notify_node(dispatcher, &(struct notice){.kind = NOTICE_GONE, .number = exchange->backup_call});
    if (exchange->has_backup_slot) resource_release(RESOURCE_BACKUPS, 1);
    if (exchange->has_waiting_slot) quota_release(dispatcher->shared->quota, exchange->client, QUOTA_WAITING);
    CHAIN_REMOVE(&exchange->connection->exchanges, exchange, link);
    exchange_open(exchange, exchange->connection);
}
