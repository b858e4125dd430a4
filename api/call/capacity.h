/* The node-wide limits on connections, on connections from one address, and on the memory that clients make the
 * API threads use. They are counted over all API threads, and all functions are thread-safe unless noted.
 *
 * The memory has three separate budgets, so that none of these can displace another: connections, large requests
 * and responses ("bytes in flight"), and everything small that a request in progress needs ("overhead"). */
#ifndef COORDD_API_CALL_CAPACITY_H
#define COORDD_API_CALL_CAPACITY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/socket.h>

struct capacity;
struct metrics;

struct capacity_limits {
    size_t connections;
    /* Additional connections that are reserved for addresses with fewer than this many, so that one client
     * cannot take them all. */
    size_t others;
    size_t address;                          /* connections from one address; 0: no separate limit */
    size_t bytes;                            /* in flight */
    size_t connection_bytes, overhead_bytes; /* 0: no limit */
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
/* Counts a new connection that needs `bytes` of memory, if the limits allow it. */
enum capacity_result capacity_add_connection(struct capacity *capacity, uint64_t address, size_t bytes);
void capacity_remove_connection(struct capacity *capacity, uint64_t address, size_t bytes);
/* Returns true if more than 7/8 of the connections that one address could take are open. */
bool capacity_is_nearly_full(struct capacity *capacity);

/* Requests and responses up to this size count as overhead, and larger ones as bytes in flight. */
enum { CAPACITY_SMALL_BYTES = 16 * 1024 };

/* Reports that a buffer has changed its size, and updates the calling thread's metrics. */
void capacity_resize(struct capacity *capacity, struct metrics *metrics, size_t before, size_t after);

/* These bytes are already in memory, so they are counted even if they exceed the limit. */
void capacity_add_bytes(struct capacity *capacity, size_t bytes);
void capacity_remove_bytes(struct capacity *capacity, size_t bytes);
size_t capacity_bytes_free(const struct capacity *capacity);
size_t capacity_bytes_used(const struct capacity *capacity);
static inline bool capacity_has_bytes(const struct capacity *capacity, size_t bytes)
{
    return bytes <= CAPACITY_SMALL_BYTES || bytes <= capacity_bytes_free(capacity);
}
/* A request that waits keeps its bytes, so large ones may wait only while half of the budget is free. */
static inline bool capacity_may_keep(const struct capacity *capacity, size_t bytes)
{
    return bytes <= CAPACITY_SMALL_BYTES || capacity_bytes_used(capacity) <= capacity_bytes_free(capacity);
}
/* Returns true while the bytes in flight exceed their limit by less than a quarter. */
bool capacity_may_overdraw(const struct capacity *capacity);

/* Reports that a large write has been submitted (`before` is 0) or answered (`after` is 0). */
void capacity_count_write(struct capacity *capacity, size_t before, size_t after);
/* Returns false if a further large write would take the room for responses and lists of renewals. Writes can
 * always use an eighth of the budget, because streams may keep three quarters for a long time. */
bool capacity_may_write(const struct capacity *capacity);

/* As the overhead grows, the node gives up the less important work first. Each value is the number of quarters of
 * the budget up to which that work continues. */
enum capacity_purpose {
    CAPACITY_FOR_IDLE = 2, /* streams that are open but not in use */
    CAPACITY_FOR_LASTING,  /* new streams and waits, and the further requests of a connection that has many */
    CAPACITY_FOR_REQUESTS,
    CAPACITY_FOR_RENEWALS,
    CAPACITY_FOR_ERRORS, /* error responses that their client does not read */
};
size_t capacity_overhead_free(const struct capacity *capacity, enum capacity_purpose purpose);

/* Returns true once after a burst of traffic has ended, because the allocator may then be keeping unused
 * memory. Only one thread may call this, and it should do so periodically. */
bool capacity_should_trim(struct capacity *capacity);

#endif
