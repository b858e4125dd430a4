/* Blocked requests are requests that cannot succeed yet. Each is stored with its original arguments and is
 * run again when its object changes. An operation therefore needs no separate code for waiters: it only
 * calls blocked_request_wait when it cannot proceed.
 *
 * Requests for the same operation on the same object form a FIFO queue. They are retried in order, up to
 * the first request that is still blocked.
 *
 * Row:
 *     KEY_BLOCKED_REQUEST operation code, name 0, log index -> struct blocked_row
 *
 * The request is registered as a wait. It is also attached to the lease that it named and to the session
 * of its node (waiters.h). */
#ifndef COORDD_COORD_PRIMITIVE_BLOCKED_REQUEST_H
#define COORDD_COORD_PRIMITIVE_BLOCKED_REQUEST_H

#include "coord/apply.h"
#include "coord/store/key.h"

/* Describes the blocked request that is being run again. `struct apply` points to it during the retry. */
struct blocked_request {
    uint64_t arrived; /* the index of the log entry in which the request began to wait */
    uint64_t request; /* the same, or the index of the retry that has taken over the wait */
    bool timed_out;   /* The wait has timed out, so the request must receive a response now. */
};

/* Blocks the current request if it is allowed to wait, or keeps it blocked if this is a retry. Returns
 * true in both cases, and the caller must not respond. Otherwise the function responds with an error and
 * returns false. The error is normally `refusal` with `facts`, which must match the operation's `refusal`
 * record. Call this function before changing any state. */
bool blocked_request_wait(struct apply *apply, const struct operation *operation, struct slice name,
                          const void *args, enum outcome refusal, const void *facts);
/* Retries the requests that wait for `operation` on the object, after the object has changed. They run when
 * the entry's operation has returned, so no operation is entered again halfway. Below RULE_BLOCKED_RUN_LAST, they
 * can run immediately. */
void blocked_request_retry(struct apply *apply, const struct operation *operation, struct slice name);
/* Runs those retries, or defers them if the entry has spent its budget. Only coord_apply calls this. */
void blocked_request_run_postponed(struct apply *apply);
/* Removes the request that arrived in entry `request` from the queue, if it is there, because a newer request
 * replaces it. The old request fails with OUTCOME_WAIT_BROKEN_OFF. */
void blocked_request_replace(struct apply *apply, const struct operation *operation, struct slice name,
                             uint64_t request);

/* The keys of all requests that wait for this operation begin with this. */
struct key blocked_request_prefix(const struct operation *operation);

extern const struct primitive blocked_request_primitive;

#endif
