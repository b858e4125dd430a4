/* The limits on the work of one entry. An entry cannot be split: every node applies it, and does nothing
 * else meanwhile. There are two counts, and every version must compute the same totals, so changing what is
 * counted or its cost requires a new level (level.h). Time is never counted.
 *
 * Rows (RULE_ENTRY_BUDGET). Each operation bounds its own work, but a transaction contains many operations. It
 * is rejected when their total exceeds BUDGET_ROWS. The unit is one inspected row. Keys are counted as they
 * are found, and changes by the events that they emit.
 *
 * Bytes (RULE_ENTRY_BYTES). A bound on the number of objects is not enough, because one object can be a
 * thousand times larger than another. Every entry and every query therefore counts:
 * - each read and write of a large row through row_get, row_next and row_put;
 * - each event, and each object that a scan inspects;
 * - the payloads and results of tasks that it inspects or deletes.
 * Reads and writes of small rows are not counted, so they can be optimized without a new level.
 *
 * Allowance (TXN_ALLOWANCE_LEVEL). A program written for etcd cannot adapt its transactions, so their entries carry a
 * size that the operator chose. It bounds the results, raises both limits above, and replaces all limits on the
 * number of keys and operations.
 *
 * A loop whose steps can be large checks the count before each step but the first, and leaves the rest to
 * deferred work, a timer or the client's next page. An entry thus exceeds a threshold by at most one step. */
#ifndef COORDD_COORD_BUDGET_H
#define COORDD_COORD_BUDGET_H

#include "coord/apply.h"
#include "coord/level.h"

enum {
    BUDGET_ROWS = 150000,        /* The limit for one transaction, which takes about 65 ms. */
    BUDGET_OPERATION = 500,      /* The base cost of an operation that does not count its own work. */
    BUDGET_CHEAP_OPERATION = 25, /* The same with OPERATION_CHEAP (RULE_LONG_TXN_LISTS). */
    BUDGET_EVENT = 25,           /* The additional cost of each event that such an operation emits. */
    BUDGET_PAGE = 5000,          /* The cost if it returns a page; about that of the most expensive page. */
    BUDGET_KEY_DELETED = 7,
    BUDGET_KEY_RETURNED = 2, /* Returning one key of a range. */
    BUDGET_ATTACHMENT = 4,   /* Inspecting one attachment of a lease. */
    BUDGET_LEASE = 4,        /* Inspecting one lease for a list. */
    BUDGET_LEASE_SHOWN = 40,
    BUDGET_BYTES_REWRITTEN =
        64,             /* Writing this many bytes that the request does not contain costs one row. */
    BUDGET_BYTES = 1024 /* Reading this many bytes of a value costs as much as one row. */
};

static inline uint64_t budget_spent(const struct apply *apply)
{
    return apply->budget_spent;
}

static inline void budget_spend(struct apply *apply, uint64_t rows)
{
    if (apply->in_txn && rule_holds(apply, RULE_ENTRY_BUDGET)) apply->budget_spent += rows;
}

enum {
    MOVED_ROW_MIN = 512,   /* The smallest row that counts as large. */
    MOVED_EVENT = 256,     /* The cost of an event, in addition to its path. */
    MOVED_INSPECTED = 128, /* The cost of an object that a scan inspects. */
    /* Above this, the entry postpones whatever a later entry can do without the client. */
    MOVED_DEFER = 8 * 1024 * 1024,
    /* Above this, a page or a batch ends early, and no further task is dispatched. */
    MOVED_STOP = 16 * 1024 * 1024,
    /* Above this, a request that must be atomic is rejected. */
    MOVED_REJECT = 32 * 1024 * 1024
};

static inline void budget_move(struct apply *apply, uint64_t bytes)
{
    apply->bytes_moved += bytes;
}

static inline bool budget_moved_over(const struct apply *apply, uint64_t threshold)
{
    return apply->bytes_moved > threshold && rule_holds(apply, RULE_ENTRY_BYTES);
}

static inline uint64_t budget_rows_max(uint64_t allowance)
{
    enum { BYTES_PER_ROW = 256 };
    return BUDGET_ROWS + allowance / BYTES_PER_ROW;
}

/* Call this before the result is built, so that one that is too large takes no memory. */
static inline void budget_return(struct apply *apply, uint64_t bytes)
{
    if (apply->allowance) apply->bytes_returned += bytes;
}

/* The results of a transaction with an allowance are never stored, so only the client's node needs them. */
static inline bool budget_omits_results(const struct apply *apply)
{
    return apply->allowance && apply->unawaited;
}

static inline bool budget_is_exceeded(const struct apply *apply)
{
    return apply->in_txn && rule_holds(apply, RULE_ENTRY_BUDGET) &&
           (budget_spent(apply) > budget_rows_max(apply->allowance) ||
            budget_moved_over(apply, MOVED_REJECT + apply->allowance) ||
            apply->bytes_returned > apply->allowance);
}

#endif
