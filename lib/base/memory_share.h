/* Divides the memory that the process may use among the parts of a node whose memory grows with the load.
 * Each part keeps to its own share. The shares add up to less than three quarters of the limit, which leaves the
 * rest for thread stacks, the work of one turn, short-lived copies and the allocator's fragmentation.
 *
 * Nodes can have different limits, so a share must never influence what a log entry does. */
#ifndef COORDD_BASE_MEMORY_SHARE_H
#define COORDD_BASE_MEMORY_SHARE_H

#include <stddef.h>
#include <stdint.h>

enum memory_user {
    MEMORY_IN_FLIGHT,    /* large requests and responses in the API threads */
    MEMORY_CONNECTIONS,  /* the state of client connections, including TLS and HTTP/2 */
    MEMORY_CLIENTS,      /* calls, gRPC streams, and small requests and responses */
    MEMORY_RESULTS,      /* large results that the node has produced and no API thread has encoded yet */
    MEMORY_EVENTS,       /* encoded events that wait for their watchers */
    MEMORY_RAFT_ENTRIES, /* log entries that have not been applied yet */
    MEMORY_PEER_QUEUES,  /* unsent frames, for all peers together */
    MEMORY_WRITE_BUFFER, /* one write buffer; a second one exists while it is being committed */
    MEMORY_USERS
};

/* Call this before any other thread starts. Until then the limit is UINT64_MAX, and each share has its largest
 * size. A test may call it again between its cases. */
void memory_set_limit(uint64_t bytes);
uint64_t memory_limit(void);

/* Returns the bytes that this part of the node may use. */
size_t memory_share(enum memory_user user);

#endif
