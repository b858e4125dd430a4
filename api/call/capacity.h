/* How much of a node its clients may take, counted over all api threads: connections of one address, and
 * bytes of large requests and answers that are under way. Any thread may ask. */
#ifndef COORDD_API_CALL_CAPACITY_H
#define COORDD_API_CALL_CAPACITY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/socket.h>

struct room;

struct room_limits {
    size_t connections;
    size_t others;  /* so many more for addresses that have fewer than that: no one takes all */
    size_t address; /* connections of one address; 0: as many as there are */
    size_t bytes;
};
struct room *room_new(const struct room_limits *limits);
void room_free(struct room *room);

/* What is counted as one address: all of it in IPv4, the network (/64) in IPv6, and all of this machine
 * (loopback and Unix sockets); never 0. */
uint64_t room_address(const struct sockaddr *address);
/* "10.0.0.1", "2001:db8::/64", "loopback"; may lie in `text`. */
enum { ROOM_ADDRESS_TEXT = 64 };
const char *room_address_text(uint64_t address, char text[ROOM_ADDRESS_TEXT]);

enum room_answer { ROOM_LEFT = 1, ROOM_FULL, ROOM_FULL_FOR_ADDRESS };
/* One more connection of that address; it is counted only when there is room left. */
enum room_answer room_enter(struct room *room, uint64_t address);
void room_leave(struct room *room, uint64_t address);

/* Of what is under way already; so there may be more than the limit. */
void room_take(struct room *room, size_t bytes);
void room_give(struct room *room, size_t bytes);
size_t room_left(const struct room *room);
size_t room_taken(const struct room *room);
/* Little has moved since this was asked last, and much since it was true last: the allocator may hold on to
 * memory that nobody needs. For one thread that asks now and then. */
bool room_is_quiet_again(struct room *room);

#endif
