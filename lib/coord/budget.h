/* The limit on the work of one entry (RULE_ENTRY_BUDGET). An entry cannot be split: every node applies it,
 * and does nothing else meanwhile. Each operation bounds its own work, but a transaction contains many
 * operations. Its work is therefore counted, and it is rejected when the total exceeds BUDGET_ROWS.
 *
 * The unit is one inspected row. Keys are counted as they are found, and changes by the events that they
 * emit. Time and function calls are never counted, because every version must compute the same total. For
 * the same reason, changing what is counted or its cost requires a new level (level.h). */
#ifndef COORDD_COORD_BUDGET_H
#define COORDD_COORD_BUDGET_H

#include "coord/level.h"

enum {
    BUDGET_ROWS = 150000,   /* The limit for one transaction, which takes about 65 ms. */
    BUDGET_OPERATION = 500, /* The base cost of an operation that does not count its own work. */
    BUDGET_EVENT = 25,      /* The additional cost of each event that such an operation emits. */
    BUDGET_PAGE = 5000,     /* The cost if it returns a page; about that of the most expensive page. */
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

static inline bool budget_is_exceeded(const struct apply *apply)
{
    return apply->in_txn && rule_holds(apply, RULE_ENTRY_BUDGET) && budget_spent(apply) > BUDGET_ROWS;
}

#endif
