/* How much of a node each client may take: connections, requests that wait, requests and bytes a second. And
 * how many refusals an address gets at once. Counted over all api threads; any thread may ask.
 *
 * A client is a number that is not 0: capacity_address() of where it is, or quota_client() of who it is. The
 * clients that were not seen for longest are forgotten when there are too many, but for those that have
 * something open. */
#ifndef COORDD_API_CALL_QUOTA_H
#define COORDD_API_CALL_QUOTA_H

#include "base/slice.h"

#include <stdbool.h>

enum {
    QUOTA_SAVED_S = 2, /* who was silent may take at once what these seconds would have given it */
    QUOTA_CLIENTS_MAX = 10 * 1000,
    QUOTA_REFUSALS = 1000, /* a second, that an address gets at once */
};

/* Of each client; 0: no limit. */
struct quota_limits {
    uint64_t connections;     /* on which it was the last who asked, at once */
    uint64_t waiting;         /* requests that wait, and streams, at once */
    uint64_t requests, bytes; /* a second */
};

uint64_t quota_client(struct slice identity);

struct quota;
struct quota *quota_new(const struct quota_limits *limits);
void quota_free(struct quota *quota);
/* From now on. What clients had taken of the old ones a second is forgotten. */
void quota_set(struct quota *quota, const struct quota_limits *limits);
/* False: there is no limit, and nobody need ask. */
bool quota_is_on(const struct quota *quota);

enum quota_kind { QUOTA_LEFT, QUOTA_CONNECTIONS, QUOTA_WAITING, QUOTA_REQUESTS, QUOTA_BYTES };
struct quota_answer {
    enum quota_kind over; /* QUOTA_LEFT: it may, and this was counted */
    uint64_t limit;
    uint64_t retry_s; /* then there is room for one more, unless others of this client take it */
};
/* One more request, with so many bytes. Bytes may go beyond the limit: then the next request waits for it. */
struct quota_answer quota_request(struct quota *quota, uint64_t client, size_t bytes, uint64_t now_ns);
/* Bytes of an answer to a request that was let in. */
void quota_bytes(struct quota *quota, uint64_t client, size_t bytes, uint64_t now_ns);
/* One more that is open, until quota_leave: QUOTA_CONNECTIONS or QUOTA_WAITING. */
struct quota_answer quota_open(struct quota *quota, uint64_t client, enum quota_kind kind);
void quota_leave(struct quota *quota, uint64_t client, enum quota_kind kind);

/* An address is refused something, which counts as so many refusals. True: it gets too many. */
bool quota_refusal(struct quota *quota, uint64_t address, unsigned count, uint64_t now_ns);

/* The address that was refused most often since this was asked last; 0: none was. */
uint64_t quota_worst(struct quota *quota);

#endif
