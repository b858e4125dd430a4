/* The node-wide limits on connections, on connections from one address, and on their memory. They are counted over
 * all API threads, and all functions are thread-safe. pool.h has the memory for requests and responses. */
#ifndef COORDD_API_CALL_CAPACITY_H
#define COORDD_API_CALL_CAPACITY_H

#include "base/resource_ids.h"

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
    size_t address;          /* connections from one address; 0: no separate limit */
    size_t connection_bytes; /* 0 selects the maximum of the table. */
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
/* Returns how many connections fit, if they need as much memory as the current ones. */
size_t capacity_connections_max(struct capacity *capacity);
/* Returns true if more than 7/8 of the connections that one address could take are open. */
bool capacity_is_nearly_full(struct capacity *capacity);
/* Returns the resource that a connection above the limit `why` lacks. */
enum resource capacity_lacking(enum metrics_refusal why);

#endif
