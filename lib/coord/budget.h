/* The work of one entry (RULE_ENTRY_BUDGET). An entry cannot be divided: while it is applied, its node does
 * nothing else, and all nodes apply it. What one request asks for by itself is bounded by its operation;
 * transactions ask for many at once, so what they do is counted, and beyond BUDGET_ROWS they are refused.
 *
 * It is counted in rows looked at, of keys as they are found, and of changes by the events that they tell:
 * never by time or by calls, since every version must come to the same sum. So what is counted, and how much,
 * is part of what entries do (level.h). */
#ifndef COORDD_COORD_BUDGET_H
#define COORDD_COORD_BUDGET_H

#include "coord/level.h"

enum {
    BUDGET_ROWS = 150000,   /* in one transaction: some 65 ms */
    BUDGET_OPERATION = 500, /* any that does not count for itself, and: */
    BUDGET_EVENT = 25,      /* each change that it tells of */
    BUDGET_PAGE = 5000,     /* when it gives pages: about what the dearest costs */
    BUDGET_KEY_DELETED = 7,
    BUDGET_ATTACHMENT = 4, /* looked at, of a lease */
    BUDGET_LEASE = 4,      /* looked at, for a list */
    BUDGET_LEASE_SHOWN = 40,
    BUDGET_BYTES = 1024 /* of a value that is read, for one row */
};

static inline uint64_t budget_spent(const struct apply *apply)
{
    return apply->budget_spent;
}

static inline void budget_spend(struct apply *apply, uint64_t rows)
{
    if (apply->in_txn && rule_holds(apply, RULE_ENTRY_BUDGET)) apply->budget_spent += rows;
}

static inline bool budget_is_over(const struct apply *apply)
{
    return apply->in_txn && rule_holds(apply, RULE_ENTRY_BUDGET) && budget_spent(apply) > BUDGET_ROWS;
}

#endif
