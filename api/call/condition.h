/* Applies the conditions of a request. If-Match and If-None-Match become arguments of the operations that
 * support them. Idempotency-Key and Coord-Fence become a guard around a command. */
#ifndef COORDD_API_CALL_CONDITION_H
#define COORDD_API_CALL_CONDITION_H

#include "api/call/argument.h"
#include "api/call/mailbox.h"

/* The names of two conditions in a protocol that has no headers for them. */
#define ARGUMENT_IDEMPOTENCY_KEY "idempotency_key"
#define ARGUMENT_FENCE "fence"

/* The values of these headers as they were sent. `data` is NULL for a header that is absent. */
struct conditions {
    struct slice if_match, if_none_match;
    struct slice retry_key; /* Idempotency-Key */
    struct slice fence;     /* Coord-Fence */
    struct slice attempt;   /* Coord-Attempt */
    bool partial;           /* The request has a Content-Range header. */
    struct slice batch_key; /* the key of the batch from which `retry_key` was derived */
    size_t batch_size;
    bool as_arguments; /* The key and the fence are arguments, and the fence is not percent-encoded. */
    bool repeated;     /* One of these headers, or Authorization, was sent twice. */
};

/* Stores `value` and returns true if `name` is one of the two arguments above. */
static inline bool conditions_take(struct conditions *conditions, struct slice name, struct slice value)
{
    if (slice_equal(name, SLICE(ARGUMENT_IDEMPOTENCY_KEY)))
        conditions->retry_key = value;
    else if (slice_equal(name, SLICE(ARGUMENT_FENCE)))
        conditions->fence = value;
    else
        return false;
    return true;
}

/* Call this after reading the path and the query, and before reading the body. On failure it returns false
 * and sets argument->problem. */
bool conditions_apply(const struct conditions *conditions, const struct operation *operation,
                      struct argument *argument, struct call *call);

#endif
