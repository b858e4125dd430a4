/* An optional connection gives its place within the limits to any connection that needs it. The thread that
 * needs the place takes it immediately, and the thread of the optional connection closes it afterwards. */
#include "api/server/server_internal.h"

static struct connection_chain *bucket_of(struct api *api, uint64_t address)
{
    return &api->optional[address % OPTIONAL_BUCKETS];
}

void connection_set_optional(struct connection *connection, bool optional)
{
    struct loop *loop = connection->loop;
    if (optional == connection->optional || connection->over_limit != REFUSED_NOT) return;
    struct connection_chain *bucket = bucket_of(loop->api, connection->client.address);
    connection->optional = optional;
    pthread_mutex_lock(&loop->api->optional_mutex);
    bool displaced = connection->displaced;
    connection->displaced = false;
    if (optional)
        CHAIN_APPEND(bucket, connection, optional_link);
    else
        CHAIN_REMOVE(displaced ? &loop->displaced : bucket, connection, optional_link);
    pthread_mutex_unlock(&loop->api->optional_mutex);
    if (!displaced) return;
    /* As a spare connection, it can still serve a renewal that has just arrived. */
    connection->over_limit = REFUSED_CONNECTION;
    CHAIN_REMOVE(&loop->connections, connection, link);
    CHAIN_PREPEND(&loop->spares, connection, link);
    loop->spare_count++;
}

static struct connection *find_optional(struct api *api, uint64_t address)
{
    struct connection *found = bucket_of(api, address)->first;
    while (address && found && found->client.address != address) found = found->optional_link.next;
    for (size_t i = 0; !address && !found && i < OPTIONAL_BUCKETS; i++) found = api->optional[i].first;
    return found;
}

bool optional_displace(struct api *api, uint64_t address)
{
    if (atomic_load(&api->stop_ms)) return false; /* Other threads may already have ended. */
    pthread_mutex_lock(&api->optional_mutex);
    struct connection *found = find_optional(api, address);
    if (found) {
        CHAIN_REMOVE(bucket_of(api, found->client.address), found, optional_link);
        CHAIN_APPEND(&found->loop->displaced, found, optional_link);
        found->displaced = true;
        capacity_remove_connection(api->shared.capacity, found->client.address, found->own_bytes);
        atomic_store(&found->loop->has_displaced, true);
        dispatcher_wake(&found->loop->dispatcher);
    }
    pthread_mutex_unlock(&api->optional_mutex);
    return found != NULL;
}

void optional_close_displaced(struct loop *loop)
{
    while (atomic_load(&loop->has_displaced)) {
        pthread_mutex_lock(&loop->api->optional_mutex);
        struct connection *connection = loop->displaced.first;
        atomic_store(&loop->has_displaced, connection != NULL);
        pthread_mutex_unlock(&loop->api->optional_mutex);
        if (!connection) return;
        connection_set_optional(connection, false);
        DRIVE(connection, evict);
    }
}

bool server_stays_nearly_full(struct api *api)
{
    while (capacity_is_nearly_full(api->shared.capacity))
        if (!optional_displace(api, 0)) return true;
    return false;
}
