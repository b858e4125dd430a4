#include "api/call/capacity.h"

#include "base/check.h"
#include "base/map.h"
#include "base/memory.h"

#include <arpa/inet.h>
#include <pthread.h>
#include <stdatomic.h>
#include <string.h>

enum { UNKNOWN = 1, LOOPBACK };

struct room {
    struct room_limits limits;
    pthread_mutex_t mutex;
    size_t count;                /* of all connections */
    struct map connections;      /* by address: size_t, their number */
    _Atomic size_t bytes, moved; /* moved: taken or given back, ever */
    size_t moved_before, told;   /* of room_is_quiet_again */
};

struct room *room_new(const struct room_limits *limits)
{
    struct room *room = memory_new(sizeof *room);
    room->limits = *limits;
    CHECK(pthread_mutex_init(&room->mutex, NULL) == 0);
    return room;
}

void room_free(struct room *room)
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

uint64_t room_address(const struct sockaddr *address)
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

const char *room_address_text(uint64_t address, char text[ROOM_ADDRESS_TEXT])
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

static enum room_answer look(const struct room *room, size_t of_address)
{
    const struct room_limits *limits = &room->limits;
    if (limits->address && of_address >= limits->address) return ROOM_FULL_FOR_ADDRESS;
    size_t most = limits->connections + (of_address < limits->others ? limits->others : 0);
    return room->count < most ? ROOM_LEFT : ROOM_FULL;
}

enum room_answer room_enter(struct room *room, uint64_t address)
{
    pthread_mutex_lock(&room->mutex);
    size_t *count = map_get(&room->connections, address);
    enum room_answer answer = look(room, count ? *count : 0);
    if (answer == ROOM_LEFT) {
        if (!count) map_put(&room->connections, address, count = memory_new(sizeof *count));
        ++*count;
        room->count++;
    }
    pthread_mutex_unlock(&room->mutex);
    return answer;
}

void room_leave(struct room *room, uint64_t address)
{
    pthread_mutex_lock(&room->mutex);
    size_t *count = map_get(&room->connections, address);
    CHECK(count && *count);
    if (--*count == 0) free(map_remove(&room->connections, address));
    room->count--;
    pthread_mutex_unlock(&room->mutex);
}

/* --- bytes --- */

void room_take(struct room *room, size_t bytes)
{
    atomic_fetch_add_explicit(&room->bytes, bytes, memory_order_relaxed);
    atomic_fetch_add_explicit(&room->moved, bytes, memory_order_relaxed);
}

void room_give(struct room *room, size_t bytes)
{
    CHECK(atomic_fetch_sub_explicit(&room->bytes, bytes, memory_order_relaxed) >= bytes);
    atomic_fetch_add_explicit(&room->moved, bytes, memory_order_relaxed);
}

size_t room_taken(const struct room *room)
{
    return atomic_load_explicit(&room->bytes, memory_order_relaxed);
}

bool room_is_quiet_again(struct room *room)
{
    enum { MUCH = 16 * 1024 * 1024, LITTLE = 1024 * 1024 };
    size_t moved = atomic_load_explicit(&room->moved, memory_order_relaxed);
    bool quiet = moved - room->moved_before < LITTLE;
    room->moved_before = moved;
    if (!quiet || moved - room->told < MUCH) return false;
    room->told = moved;
    return true;
}

size_t room_left(const struct room *room)
{
    size_t taken = room_taken(room);
    return taken < room->limits.bytes ? room->limits.bytes - taken : 0;
}
