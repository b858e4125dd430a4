/* How much of a node its clients may take, counted over all api threads: connections of one address, and
 * bytes of large requests and answers that are under way. Any thread may ask. */
#ifndef COORDD_API_CALL_CAPACITY_H
#define COORDD_API_CALL_CAPACITY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/socket.h>

struct capacity;

struct capacity_limits {
    size_t connections;
    size_t others;  /* so many more for addresses that have fewer than that: no one takes all */
    size_t address; /* connections of one address; 0: as many as there are */
    size_t bytes;
};
struct capacity *capacity_new(const struct capacity_limits *limits);
void capacity_free(struct capacity *room);

/* What is counted as one address: all of it in IPv4, the network (/64) in IPv6, and all of this machine
 * (loopback and Unix sockets); never 0. */
uint64_t capacity_address(const struct sockaddr *address);
/* "10.0.0.1", "2001:db8::/64", "loopback"; may lie in `text`. */
enum { CAPACITY_ADDRESS_TEXT = 64 };
const char *capacity_address_text(uint64_t address, char text[CAPACITY_ADDRESS_TEXT]);

enum capacity_result { CAPACITY_AVAILABLE = 1, CAPACITY_FULL, CAPACITY_FULL_FOR_ADDRESS };
/* One more connection of that address; it is counted only when there is room left. */
enum capacity_result capacity_add_connection(struct capacity *room, uint64_t address);
void capacity_remove_connection(struct capacity *room, uint64_t address);

/* Requests and responses up to this size are not counted, and there is always capacity for them. */
enum { CAPACITY_SMALL_BYTES = 16 * 1024 };

/* Of what is under way already; so there may be more than the limit. */
void capacity_add_bytes(struct capacity *room, size_t bytes);
void capacity_remove_bytes(struct capacity *room, size_t bytes);
size_t capacity_bytes_free(const struct capacity *room);
size_t capacity_bytes_used(const struct capacity *room);
static inline bool capacity_has_bytes(const struct capacity *room, size_t bytes)
{
    return bytes <= CAPACITY_SMALL_BYTES || bytes <= capacity_bytes_free(room);
}
/* Little has moved since this was asked last, and much since it was true last: the allocator may hold on to
 * memory that nobody needs. For one thread that asks now and then. */
bool capacity_is_quiet_again(struct capacity *room);

#endif
