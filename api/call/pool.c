/* See pool.h. */
#include "api/call/pool.h"

#include "api/metrics/metrics.h"
#include "base/check.h"
#include "base/memory.h"
#include "base/min_max.h"
#include "base/resource.h"

#include <stdatomic.h>

enum { WHOLE = 8, RETRY_MS = 10, RETRIES_PER_MS = 64 };

/* The numbers are eighths. */
static const struct {
    size_t ceiling; /* The class may fill this much of a budget. */
    size_t share;   /* One connection may take this much of the memory that all others leave. */
    bool any_size;  /* It cannot be split, so any size is admitted unless POOL_IDLE is short. */
} classes[POOL_CLASSES] = {
    [POOL_SPARE] = {.ceiling = 2, .share = 4},
    [POOL_IDLE] = {.ceiling = 4, .share = 4},
    [POOL_PART] = {.ceiling = 5, .share = 2},
    [POOL_LASTING] = {.ceiling = 6, .share = 4, .any_size = true},
    [POOL_UPLOAD] = {.ceiling = 8, .share = 2},
    [POOL_WRITE] = {.ceiling = 8, .share = 6}, /* All large writes of a thread have one share. */
    [POOL_RESULT] = {.ceiling = 8, .share = 4, .any_size = true},
    [POOL_REQUEST] = {.ceiling = 8, .share = 4},
    [POOL_VITAL] = {.ceiling = 10, .share = 4},
    [POOL_OUTCOME] = {.ceiling = 12, .share = 4},
};

struct pool {
    enum resource bytes, overhead;
    _Atomic size_t moved; /* The sum of all changes of `bytes`. */
    size_t moved_before,
        moved_at_trim; /* At the last pool_should_trim, and at the last that returned true. */
};

struct pool *pool_new(size_t bytes, size_t overhead_bytes)
{
    struct pool *pool = memory_new(sizeof *pool);
    pool->bytes = RESOURCE_BYTES_IN_FLIGHT;
    pool->overhead = RESOURCE_REQUEST_MEMORY;
    resource_open(pool->bytes, bytes);
    resource_open(pool->overhead, overhead_bytes);
    return pool;
}

void pool_free(struct pool *pool)
{
    free(pool);
}

/* --- counting --- */

static size_t load(const _Atomic size_t *counter)
{
    return atomic_load_explicit(counter, memory_order_relaxed);
}

/* A negative difference wraps around. */
static void change(_Atomic size_t *counter, size_t before, size_t after)
{
    if (before != after)
        CHECK(atomic_fetch_add_explicit(counter, after - before, memory_order_relaxed) >= before);
}

void pool_resize(struct pool *pool, struct metrics *metrics, size_t before, size_t after)
{
    size_t large_before = before > POOL_SMALL_BYTES ? before : 0;
    size_t large_after = after > POOL_SMALL_BYTES ? after : 0;
    resource_resize(pool->overhead, before - large_before, after - large_after);
    if (large_after == large_before) return;
    resource_resize(pool->bytes, large_before, large_after);
    change(&pool->moved, 0, larger(large_before, large_after) - lesser(large_before, large_after));
    if (metrics) metric_add(&metrics->bytes_in_flight, large_after - large_before);
}

bool pool_should_trim(struct pool *pool)
{
    enum { BURST_BYTES = 16 * 1024 * 1024, QUIET_BYTES = 1024 * 1024 };
    size_t moved = atomic_load_explicit(&pool->moved, memory_order_relaxed);
    bool quiet = moved - pool->moved_before < QUIET_BYTES;
    pool->moved_before = moved;
    if (!quiet || moved - pool->moved_at_trim < BURST_BYTES) return false;
    pool->moved_at_trim = moved;
    return true;
}

/* --- admission --- */

/* The reserve for renewals and outcomes does not shrink when other resources borrow memory. */
static size_t ceiling_of(enum resource resource, enum pool_class class)
{
    CHECK(class < POOL_CLASSES);
    size_t budget = class >= POOL_VITAL ? resource_maximum(resource) : resource_limit(resource);
    return budget * classes[class].ceiling / WHOLE;
}

bool pool_is_short(const struct pool *pool, enum pool_class class)
{
    return resource_used(pool->bytes) >= ceiling_of(pool->bytes, class);
}

bool pool_admits_more(const struct pool *pool, enum pool_class class, size_t more, size_t own, size_t others)
{
    if (more + own + others <= POOL_SMALL_BYTES) return true;
    size_t ceiling = ceiling_of(pool->bytes, class), total = resource_used(pool->bytes) + more;
    if (classes[class].any_size && !pool_is_short(pool, POOL_IDLE)) return true;
    size_t left_free = others * (WHOLE - classes[class].share) / classes[class].share;
    return total <= ceiling && total + left_free <= larger(ceiling, resource_limit(pool->bytes));
}

bool pool_admits_overhead(const struct pool *pool, enum pool_class class, size_t bytes)
{
    return resource_used(pool->overhead) + bytes < ceiling_of(pool->overhead, class);
}

/* --- reservations --- */

struct pool_share {
    size_t limit;
    _Atomic size_t references, unsent, reserved;
};

struct pool_share *pool_share_new(size_t limit)
{
    struct pool_share *share = memory_new(sizeof *share);
    share->limit = limit;
    return pool_share_hold(share);
}

void pool_share_set_unsent(struct pool_share *share, size_t bytes)
{
    atomic_store_explicit(&share->unsent, bytes, memory_order_relaxed);
}

struct pool_share *pool_share_hold(struct pool_share *share)
{
    if (share) share->references++;
    return share;
}

void pool_share_release(struct pool_share *share)
{
    if (share && --share->references == 0) free(share);
}

bool pool_share_is_spent(const struct pool_share *share)
{
    return share && load(&share->unsent) >= share->limit;
}

bool pool_may_reserve(const struct pool *pool, const struct pool_share *share, size_t bytes)
{
    size_t others = share ? load(&share->reserved) + load(&share->unsent) : 0;
    return (!share || others < share->limit) && pool_admits_more(pool, POOL_RESULT, bytes, 0, others);
}

void pool_reserve(struct pool *pool, struct pool_share *share, size_t before, size_t after)
{
    pool_resize(pool, NULL, before, after);
    if (share) change(&share->reserved, before, after);
}

/* --- waiters --- */

void pool_wait(const struct pool *pool, struct pool_queue *queue, struct pool_waiter *waiter, size_t bytes)
{
    CHECK(waiter->retry && (!queue->count || queue->pool == pool));
    waiter->bytes = bytes;
    if (waiter->waits) return;
    waiter->waits = true;
    queue->pool = pool;
    queue->count++;
    CHAIN_APPEND(&queue->waiters, waiter, link);
}

void pool_cancel(struct pool_queue *queue, struct pool_waiter *waiter)
{
    if (!waiter->waits) return;
    CHECK(queue->count);
    waiter->waits = false;
    queue->count--;
    CHAIN_REMOVE(&queue->waiters, waiter, link);
}

/* Any thread can free memory, so the queue polls. A waiter that proceeds may take its memory only later, and the
 * same memory must not wake all the others meanwhile. One that waits again does not block those after it. */
void pool_retry(struct pool_queue *queue, uint64_t now_ms)
{
    size_t promised = 0;
    if (now_ms < pool_retry_ms(queue)) return;
    queue->retry_ms = now_ms + RETRY_MS + queue->count / RETRIES_PER_MS;
    for (size_t left = queue->count; left && queue->waiters.first; left--) {
        struct pool_waiter *waiter = queue->waiters.first;
        pool_cancel(queue, waiter);
        size_t bytes = waiter->bytes, count = queue->count;
        if (promised && bytes > POOL_SMALL_BYTES && !pool_admits(queue->pool, POOL_REQUEST, promised + bytes))
            pool_wait(queue->pool, queue, waiter, bytes);
        else
            waiter->retry(waiter);
        if (queue->count <= count) promised += bytes;
    }
}

/* --- readers --- */

void pool_set_unread(struct pool_readers *readers, struct pool_reader *reader, size_t bytes)
{
    if (reader->evicted) return;
    CHECK(!bytes || reader->evict);
    bool progress = bytes < reader->bytes;
    if (progress) CHAIN_REMOVE(readers, reader, link);
    if (bytes && (progress || !reader->bytes)) CHAIN_APPEND(readers, reader, link);
    reader->bytes = bytes;
}

/* The largest response does not count, because a single one may exceed the budget. */
void pool_evict(const struct pool *pool, struct pool_readers *readers, unsigned threads)
{
    size_t total = 0, largest = 0;
    if (!readers->first || !pool_is_short(pool, POOL_OUTCOME)) return;
    CHAIN_EACH (reader, readers, link) {
        total += reader->bytes;
        largest = larger(largest, reader->bytes);
    }
    CHAIN_EACH (reader, readers, link) {
        if (total <= largest + resource_maximum(pool->bytes) / threads) return;
        total -= reader->bytes;
        pool_set_unread(readers, reader, 0);
        reader->evicted = true;
        reader->evict(reader);
    }
}
