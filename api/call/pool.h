/* The memory for requests and responses, and the policy for it. Callers report what they use, and ask whether a
 * class of work may have more. README.md summarizes the policy.
 *
 * It has two rows of base/resource.h, so that neither can displace the other: buffers above POOL_SMALL_BYTES are
 * "bytes in flight", and everything smaller is "overhead", the row of request memory.
 * All threads share the pool, but each queue of waiters and each
 * list of readers belongs to one thread. */
#ifndef COORDD_API_CALL_POOL_H
#define COORDD_API_CALL_POOL_H

#include "base/chain.h"

#include <stdbool.h>
#include <stdint.h>

struct pool;
struct metrics;

enum {
    POOL_SMALL_BYTES = 16 * 1024,
    POOL_TINY_BYTES = 1024 /* A connection may have thousands of such buffers without admission. */
};

/* As a budget fills, the classes stop in this order. The table is in pool.c. */
enum pool_class {
    POOL_SPARE, /* Optimizations, such as reading ahead. */
    POOL_IDLE,  /* Memory that makes no progress: unused streams, stalled readers and the bodies of waits. */
    POOL_PART,  /* The parts of a large range. */
    POOL_LASTING, /* New streams and waits, and the events of streams. */
    POOL_UPLOAD,  /* A large request that flow control can delay. */
    POOL_WRITE,   /* A large write that has arrived. */
    POOL_RESULT,  /* The response of a write before it is proposed, and events that are being decoded. */
    POOL_REQUEST, /* Any other request, and the response of a read. */
    POOL_VITAL,   /* Renewals, releases, metrics, and the minimum that keeps a connection working. */
    POOL_OUTCOME, /* Errors, and the responses of applied writes. */
    POOL_CLASSES
};

/* Opens both accounts, so a process has one pool at a time. 0 selects the maximum of the table. */
struct pool *pool_new(size_t bytes, size_t overhead_bytes);
void pool_free(struct pool *pool);

/* Reports that a buffer has changed its size. It is counted even above the budget. `metrics` may be NULL. */
void pool_resize(struct pool *pool, struct metrics *metrics, size_t before, size_t after);
/* Returns true once after a burst has ended, because the allocator may then be keeping unused memory. Only one
 * thread may call this, and it should do so periodically. */
bool pool_should_trim(struct pool *pool);

/* --- admission --- */

/* Whether a request that has `own` bytes may take `more`. `others` is the memory of the requests with which it has
 * a common share, usually those of its connection. A total of up to POOL_SMALL_BYTES is always admitted. */
bool pool_admits_more(const struct pool *pool, enum pool_class class, size_t more, size_t own, size_t others);
static inline bool pool_admits(const struct pool *pool, enum pool_class class, size_t bytes)
{
    return pool_admits_more(pool, class, bytes, 0, 0);
}
bool pool_admits_overhead(const struct pool *pool, enum pool_class class, size_t bytes);
/* Whether the bytes in flight have reached the ceiling of the class. */
bool pool_is_short(const struct pool *pool, enum pool_class class);

/* --- reservations --- */

/* The responses of a connection that has several writes in flight. The node reads it when it reserves memory for
 * another one. A call can outlive its connection, so each of them holds a reference. */
struct pool_share;
/* No response is reserved above `limit` bytes. */
struct pool_share *pool_share_new(size_t limit);
void pool_share_set_unsent(struct pool_share *share, size_t bytes);

/* In the remaining functions, `share` may be NULL. */
struct pool_share *pool_share_hold(struct pool_share *share);
void pool_share_release(struct pool_share *share);
/* Whether the unsent responses alone have reached the limit. */
bool pool_share_is_spent(const struct pool_share *share);
bool pool_may_reserve(const struct pool *pool, const struct pool_share *share, size_t bytes);
void pool_reserve(struct pool *pool, struct pool_share *share, size_t before, size_t after);

/* --- waiters --- */

struct pool_waiter {
    void (*retry)(struct pool_waiter *waiter); /* It may wait again, and may free or cancel any waiter. */
    size_t bytes;
    bool waits;
    CHAIN_LINK(pool_waiter) link;
};

/* A struct of zeroes is empty. */
struct pool_queue {
    CHAIN(, pool_waiter) waiters;
    size_t count;
    const struct pool *pool;
    uint64_t retry_ms;
};

/* A waiter that is already in the queue keeps its place. */
void pool_wait(const struct pool *pool, struct pool_queue *queue, struct pool_waiter *waiter, size_t bytes);
/* Does nothing if the waiter is not in the queue. */
void pool_cancel(struct pool_queue *queue, struct pool_waiter *waiter);
/* If pool_retry_ms has passed, retries as many waiters as could fit, in their order. */
void pool_retry(struct pool_queue *queue, uint64_t now_ms);
static inline uint64_t pool_retry_ms(const struct pool_queue *queue)
{
    return queue->count ? queue->retry_ms : UINT64_MAX;
}

/* --- readers --- */

/* A connection or a stream with responses that its client has not read yet. */
struct pool_reader {
    void (*evict)(struct pool_reader *reader); /* Disconnects it. This must not affect other readers. */
    size_t bytes;
    bool evicted;
    CHAIN_LINK(pool_reader) link;
};
CHAIN(pool_readers, pool_reader); /* The reader whose last progress is oldest comes first. */

/* Sets the unread bytes, which pool_resize must count too. A decrease is progress, and 0 removes the reader. */
void pool_set_unread(struct pool_readers *readers, struct pool_reader *reader, size_t bytes);
/* If even POOL_OUTCOME is short, evicts readers until this thread is within its part of the budget. */
void pool_evict(const struct pool *pool, struct pool_readers *readers, unsigned threads);

#endif
