/* The rate, the delay and the queue of each direction of a link. Nodes are given by their numbers. */
#ifndef COORDD_TESTS_SIM_BANDWIDTH_H
#define COORDD_TESTS_SIM_BANDWIDTH_H

#include "tests/sim/sim.h"

enum { PEER_LANES = PEER_BULK + 1 };

/* When the first and the last byte of a frame arrive. */
struct transit {
    uint64_t first_ms, last_ms;
};

/* Sets both directions of all links of a node. A rate of 0 is unlimited, which is the default. */
void bandwidth_limit(unsigned node, uint64_t bytes_per_ms, uint64_t delay_ms);
/* Sets only the direction toward the node. */
void bandwidth_limit_incoming(unsigned node, uint64_t bytes_per_ms, uint64_t delay_ms);
/* A proxy on every link buffers that many bytes, which the sender takes for delivered. */
void bandwidth_add_proxies(size_t buffer_bytes);
/* Larger frames do not reach the node, as with a wrong MTU. 0 removes the limit. */
void bandwidth_limit_frames(unsigned to, size_t bytes);
bool bandwidth_drops(unsigned to, size_t bytes);
/* Queues a frame behind the others of its lane. */
struct transit bandwidth_send(unsigned from, unsigned to, enum peer_lane lane, size_t bytes);
/* Returns the bytes that the sender sees waiting for a link, or UINT64_MAX if its rate is unlimited. */
uint64_t bandwidth_queued_bytes(unsigned from, unsigned to);
/* Returns how long a small frame takes if it is sent now, after the frames that are queued. */
uint64_t bandwidth_crossing_ms(unsigned from, unsigned to);

#endif
