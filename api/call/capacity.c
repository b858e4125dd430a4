#include "api/call/capacity.h"

#include "base/check.h"
#include "base/map.h"
#include "base/memory.h"

#include <arpa/inet.h>
#include <pthread.h>
#include <stdatomic.h>
#include <string.h>

enum { UNKNOWN = 1, LOOPBACK };

struct capacity {
    struct capacity_limits limits;
    pthread_mutex_t mutex;
    size_t count;                /* all connections */
    struct map connections;      /* maps an address to its number of connections (size_t) */
    _Atomic size_t bytes, moved; /* `moved` is the sum of all bytes ever added or removed. */
    /* `moved` at the last call of capacity_should_trim, and at the last one that returned true */
    size_t moved_before, told;
};

struct capacity *capacity_new(const struct capacity_limits *limits)
{
    struct capacity *room = memory_new(sizeof *room);
    room->limits = *limits;
    CHECK(pthread_mutex_init(&room->mutex, NULL) == 0);
    return room;
}

void capacity_free(struct capacity *room)
{
    for (size_t i = 0; i < room->connections.capacity; i++) free(room->connections.slots[i].value);
    map_free(&room->connections);
    pthread_mutex_destroy(&room->mutex);
    free(room);
}

/* --- connections --- */

static uint64_t of_four(uint32_t address)
{
    return address >> 24 == 127 ? LOOPBACK : UINT64_C(1) << 32 | address;
}

uint64_t capacity_address(const struct sockaddr *address)
{
    if (address->sa_family == AF_INET) {
        struct sockaddr_in four;
        memcpy(&four, address, sizeof four);
        return of_four(ntohl(four.sin_addr.s_addr));
    }
    if (address->sa_family == AF_UNIX) return LOOPBACK;
    if (address->sa_family != AF_INET6) return UNKNOWN;
    struct sockaddr_in6 six;
    memcpy(&six, address, sizeof six);
    const uint8_t *bytes = six.sin6_addr.s6_addr;
    uint64_t network = 0;
    if (IN6_IS_ADDR_LOOPBACK(&six.sin6_addr)) return LOOPBACK;
    if (IN6_IS_ADDR_V4MAPPED(&six.sin6_addr))
        return of_four((uint32_t)bytes[12] << 24 | (uint32_t)bytes[13] << 16 | (uint32_t)bytes[14] << 8 |
                       bytes[15]);
    for (size_t i = 0; i < sizeof network; i++) network = network << 8 | bytes[i];
    return network ? network : UNKNOWN;
}

const char *capacity_address_text(uint64_t address, char text[CAPACITY_ADDRESS_TEXT])
{
    if (address == UNKNOWN || address == LOOPBACK) return address == UNKNOWN ? "unknown" : "loopback";
    bool four = address >> 32 == 1;
    uint8_t bytes[16] = {0};
    size_t size = four ? 4 : 8;
    for (size_t i = 0; i < size; i++) bytes[i] = (uint8_t)(address >> 8 * (size - 1 - i));
    inet_ntop(four ? AF_INET : AF_INET6, bytes, text, INET6_ADDRSTRLEN);
    if (!four) memcpy(text + strlen(text), "/64", sizeof "/64");
    return text;
}

static enum capacity_result look(const struct capacity *room, size_t of_address)
{
    const struct capacity_limits *limits = &room->limits;
    if (limits->address && of_address >= limits->address) return CAPACITY_FULL_FOR_ADDRESS;
    size_t most = limits->connections + (of_address < limits->others ? limits->others : 0);
    return room->count < most ? CAPACITY_AVAILABLE : CAPACITY_FULL;
}

enum capacity_result capacity_add_connection(struct capacity *room, uint64_t address)
{
    pthread_mutex_lock(&room->mutex);
    size_t *count = map_get(&room->connections, address);
    enum capacity_result answer = look(room, count ? *count : 0);
    if (answer == CAPACITY_AVAILABLE) {
        if (!count) map_put(&room->connections, address, count = memory_new(sizeof *count));
        ++*count;
        room->count++;
    }
    pthread_mutex_unlock(&room->mutex);
    return answer;
}

void capacity_remove_connection(struct capacity *room, uint64_t address)
{
    pthread_mutex_lock(&room->mutex);
    size_t *count = map_get(&room->connections, address);
    CHECK(count && *count);
    if (--*count == 0) free(map_remove(&room->connections, address));
    room->count--;
    pthread_mutex_unlock(&room->mutex);
}

/* --- bytes --- */

void capacity_add_bytes(struct capacity *room, size_t bytes)
{
    atomic_fetch_add_explicit(&room->bytes, bytes, memory_order_relaxed);
    atomic_fetch_add_explicit(&room->moved, bytes, memory_order_relaxed);
}

void capacity_remove_bytes(struct capacity *room, size_t bytes)
{
    CHECK(atomic_fetch_sub_explicit(&room->bytes, bytes, memory_order_relaxed) >= bytes);
    atomic_fetch_add_explicit(&room->moved, bytes, memory_order_relaxed);
}

size_t capacity_bytes_used(const struct capacity *room)
{
    return atomic_load_explicit(&room->bytes, memory_order_relaxed);
}

bool capacity_is_quiet_again(struct capacity *room)
{
    enum { MUCH = 16 * 1024 * 1024, LITTLE = 1024 * 1024 };
    size_t moved = atomic_load_explicit(&room->moved, memory_order_relaxed);
    bool quiet = moved - room->moved_before < LITTLE;
    room->moved_before = moved;
    if (!quiet || moved - room->told < MUCH) return false;
    room->told = moved;
    return true;
}

size_t capacity_bytes_free(const struct capacity *room)
{
    size_t taken = capacity_bytes_used(room);
    return taken < room->limits.bytes ? room->limits.bytes - taken : 0;
}
