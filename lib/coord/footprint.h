/* Predicts how much data an operation will touch, from its arguments and from the `touches` hook in the operation
 * table. A node uses the prediction to pace commands and to reserve memory for their responses. */
#ifndef COORDD_COORD_FOOTPRINT_H
#define COORDD_COORD_FOOTPRINT_H

#include "coord/operation.h"

struct footprint {
    uint64_t kinds;          /* A fingerprint of the set of operations, including the nested ones. */
    uint64_t items;          /* The operations, and the items of their lists. */
    uint64_t rows;           /* The work on stored data, in the unit of budget.h. */
    uint64_t deleted;        /* The objects that the entry itself deletes, as far as they were inspected. */
    uint64_t returned_bytes; /* The stored values and payloads in the response. */
    /* The stored bytes that are written again. Whether this is 0 depends only on the arguments, and decides
     * which lease expiries share an entry, so changing that requires a new level. */
    uint64_t rewritten_bytes;

    /* The remaining fields are for the hooks. */
    const struct operation *operation; /* The operation whose hook is running. */
    struct apply *reading;             /* NULL if the state must not be inspected. */
    uint64_t allowance;                /* That of the transaction, or 0 (budget.h). */
    uint64_t looks;                    /* The rows that scans may still inspect. */
};

/* `reading` may be NULL. Both branches of a transaction count. */
struct footprint footprint_of(struct apply *reading, const struct operation *operation, const void *args,
                              uint64_t looks);
/* For a hook: returns the first argument, which must be a name, or an empty slice if that is too long. */
struct slice footprint_name(const struct footprint *footprint, const void *args);

#endif
