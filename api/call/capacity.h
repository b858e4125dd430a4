/* The node-wide limits on connections, on connections from one address, and on the bytes of large requests
 * and responses in flight. They are counted over all API threads, and all functions are thread-safe unless
 * noted. */
#ifndef COORDD_API_CALL_CAPACITY_H
#define COORDD_API_CALL_CAPACITY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/socket.h>

struct capacity;

struct capacity_limits {
    size_t connections;
    /* Additional connections that are reserved for addresses with fewer than this many, so that one client
     * cannot take them all. */
    size_t others;
    size_t address; /* connections from one address; 0: no separate limit */
    size_t bytes;
};
struct capacity *capacity_new(const struct capacity_limits *limits);
void capacity_free(struct capacity *capacity);

/* Returns the nonzero key under which an address is counted. An IPv4 address counts by itself and an IPv6
 * address by its /64 network. All loopback addresses and Unix sockets count as one. */
uint64_t capacity_address(const struct sockaddr *address);
/* capacity_address_text returns a string such as "10.0.0.1", "2001:db8::/64" or "loopback", which may be
 * stored in `text`. */
enum { CAPACITY_ADDRESS_TEXT = 64 };
const char *capacity_address_text(uint64_t address, char text[CAPACITY_ADDRESS_TEXT]);

enum capacity_result { CAPACITY_AVAILABLE = 1, CAPACITY_FULL, CAPACITY_FULL_FOR_ADDRESS };
/* Counts a new connection if the limits allow it. */
enum capacity_result capacity_add_connection(struct capacity *capacity, uint64_t address);
void capacity_remove_connection(struct capacity *capacity, uint64_t address);

/* Requests and responses up to this size are not counted, and there is always capacity for them. */
enum { CAPACITY_SMALL_BYTES = 16 * 1024 };

/* These bytes are already in memory, so they are counted even if they exceed the limit. */
void capacity_add_bytes(struct capacity *capacity, size_t bytes);
void capacity_remove_bytes(struct capacity *capacity, size_t bytes);
size_t capacity_bytes_free(const struct capacity *capacity);
size_t capacity_bytes_used(const struct capacity *capacity);
static inline bool capacity_has_bytes(const struct capacity *capacity, size_t bytes)
{
    return bytes <= CAPACITY_SMALL_BYTES || bytes <= capacity_bytes_free(capacity);
}
/* Returns true once after a burst of traffic has ended, because the allocator may then be keeping unused
 * memory. Only one thread may call this, and it should do so periodically. */
bool capacity_should_trim(struct capacity *capacity);

#endif
