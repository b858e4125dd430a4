#include "api/call/capacity.h"

#include "base/check.h"
#include "base/map.h"
#include "base/memory.h"
#include "base/min_max.h"
#include "base/resource.h"

#include <arpa/inet.h>
#include <pthread.h>
#include <string.h>

enum { UNKNOWN = 1, LOOPBACK };

struct capacity {
    struct capacity_limits limits;
    pthread_mutex_t mutex;
    struct map connections; /* maps an address to its number of connections (size_t) */
};

struct capacity *capacity_new(const struct capacity_limits *limits)
{
    struct capacity *capacity = memory_new(sizeof *capacity);
    capacity->limits = *limits;
    resource_open(RESOURCE_CONNECTIONS, limits->connections);
    resource_open(RESOURCE_CONNECTION_MEMORY, limits->connection_bytes);
    CHECK(pthread_mutex_init(&capacity->mutex, NULL) == 0);
    return capacity;
}

void capacity_free(struct capacity *capacity)
{
    for (size_t i = 0; i < capacity->connections.capacity; i++) free(capacity->connections.slots[i].value);
    map_free(&capacity->connections);
    pthread_mutex_destroy(&capacity->mutex);
    free(capacity);
}

/* --- connections --- */

static uint64_t ipv4_key(uint32_t address)
{
    return address >> 24 == 127 ? LOOPBACK : UINT64_C(1) << 32 | address;
}

uint64_t capacity_address(const struct sockaddr *address)
{
    if (address->sa_family == AF_INET) {
        struct sockaddr_in ipv4;
        memcpy(&ipv4, address, sizeof ipv4);
        return ipv4_key(ntohl(ipv4.sin_addr.s_addr));
    }
    if (address->sa_family == AF_UNIX) return LOOPBACK;
    if (address->sa_family != AF_INET6) return UNKNOWN;
    struct sockaddr_in6 ipv6;
    memcpy(&ipv6, address, sizeof ipv6);
    const uint8_t *bytes = ipv6.sin6_addr.s6_addr;
    uint64_t network = 0;
    if (IN6_IS_ADDR_LOOPBACK(&ipv6.sin6_addr)) return LOOPBACK;
    if (IN6_IS_ADDR_V4MAPPED(&ipv6.sin6_addr))
        return ipv4_key((uint32_t)bytes[12] << 24 | (uint32_t)bytes[13] << 16 | (uint32_t)bytes[14] << 8 |
                        bytes[15]);
    for (size_t i = 0; i < sizeof network; i++) network = network << 8 | bytes[i];
    return network ? network : UNKNOWN;
}

const char *capacity_address_text(uint64_t address, char text[CAPACITY_ADDRESS_TEXT])
{
    if (address == UNKNOWN || address == LOOPBACK) return address == UNKNOWN ? "unknown" : "loopback";
    bool ipv4 = address >> 32 == 1;
    uint8_t bytes[16] = {0};
    size_t size = ipv4 ? 4 : 8;
    for (size_t i = 0; i < size; i++) bytes[i] = (uint8_t)(address >> 8 * (size - 1 - i));
    inet_ntop(ipv4 ? AF_INET : AF_INET6, bytes, text, INET6_ADDRSTRLEN);
    if (!ipv4) memcpy(text + strlen(text), "/64", sizeof "/64");
    return text;
}

static enum capacity_result check_limits(const struct capacity *capacity, size_t of_address, size_t bytes)
{
    const struct capacity_limits *limits = &capacity->limits;
    if (limits->address && of_address >= limits->address) return CAPACITY_FULL_FOR_ADDRESS;
    size_t limit = limits->connections + (of_address < limits->others ? limits->others : 0);
    /* An eighth of the memory is likewise reserved for the addresses that use less than that. */
    size_t eighth = resource_limit(RESOURCE_CONNECTION_MEMORY) / 8,
           reserved = of_address * bytes < eighth ? 0 : eighth;
    if (!resource_fits(RESOURCE_CONNECTION_MEMORY, bytes + reserved)) return CAPACITY_FULL;
    return resource_used(RESOURCE_CONNECTIONS) < limit ? CAPACITY_AVAILABLE : CAPACITY_FULL;
}

enum capacity_result capacity_add_connection(struct capacity *capacity, uint64_t address, size_t bytes)
{
    pthread_mutex_lock(&capacity->mutex);
    size_t *count = map_get(&capacity->connections, address);
    enum capacity_result result = check_limits(capacity, count ? *count : 0, bytes);
    if (result == CAPACITY_AVAILABLE) {
        if (!count) map_put(&capacity->connections, address, count = memory_new(sizeof *count));
        ++*count;
        resource_reserve(RESOURCE_CONNECTIONS, 1);
        resource_reserve(RESOURCE_CONNECTION_MEMORY, bytes);
    }
    pthread_mutex_unlock(&capacity->mutex);
    return result;
}

void capacity_remove_connection(struct capacity *capacity, uint64_t address, size_t bytes)
{
    pthread_mutex_lock(&capacity->mutex);
    size_t *count = map_get(&capacity->connections, address);
    CHECK(count && *count);
    if (--*count == 0) free(map_remove(&capacity->connections, address));
    resource_release(RESOURCE_CONNECTIONS, 1);
    resource_release(RESOURCE_CONNECTION_MEMORY, bytes);
    pthread_mutex_unlock(&capacity->mutex);
}

size_t capacity_connections_max(struct capacity *capacity)
{
    const struct capacity_limits *limits = &capacity->limits;
    pthread_mutex_lock(&capacity->mutex);
    size_t count = resource_used(RESOURCE_CONNECTIONS),
           each = count ? resource_used(RESOURCE_CONNECTION_MEMORY) / count : 0;
    pthread_mutex_unlock(&capacity->mutex);
    return each ? lesser(limits->connections, resource_limit(RESOURCE_CONNECTION_MEMORY) / each)
                : limits->connections;
}

static size_t seven_eighths(size_t amount)
{
    return amount - amount / 8;
}

bool capacity_is_nearly_full(struct capacity *capacity)
{
    size_t bytes_of_one_address = seven_eighths(resource_limit(RESOURCE_CONNECTION_MEMORY));
    return resource_used(RESOURCE_CONNECTIONS) > seven_eighths(capacity->limits.connections) ||
           resource_used(RESOURCE_CONNECTION_MEMORY) > seven_eighths(bytes_of_one_address);
}

enum resource capacity_lacking(enum metrics_refusal why)
{
    if (why == REFUSED_ADDRESS) return RESOURCE_ADDRESS_CONNECTIONS;
    /* Compare how full both are, for an address that may not use the reserves. */
    bool by_memory =
        resource_used(RESOURCE_CONNECTION_MEMORY) * resource_limit(RESOURCE_CONNECTIONS) >
        resource_used(RESOURCE_CONNECTIONS) * seven_eighths(resource_limit(RESOURCE_CONNECTION_MEMORY));
    return by_memory ? RESOURCE_CONNECTION_MEMORY : RESOURCE_CONNECTIONS;
}
