/* Requests that cannot be done yet: they wait as they came, and are done again when their object changes. So
 * an operation says once what it does, and of waiting only that it cannot be done.
 *
 * Those that wait for the same operation on the same object stand in line: they are done again in the order
 * in which they came, up to the first that still cannot be.
 *
 * Row: KEY_BLOCKED_REQUEST operation's code, name 0, entry index -> redo_row. It is attached to the lease that the
 * request named and to the session of its node (waiters.h), and its request waits. */
#ifndef COORDD_COORD_PRIMITIVE_BLOCKED_REQUEST_H
#define COORDD_COORD_PRIMITIVE_BLOCKED_REQUEST_H

#include "coord/apply.h"

/* The request in hand is not new. */
struct blocked_request {
    uint64_t request; /* the entry in which it came */
    bool over;        /* its wait is: it is answered now */
};

/* The request in hand waits, if it may, and goes on waiting if it has; true: nothing is to be answered. Else
 * it is refused, with facts that are its operation's `refusal`. Before anything is changed. */
bool blocked_request_wait(struct apply *apply, const struct operation *operation, struct slice name,
                          const void *args, enum outcome refusal, const void *facts);
/* The object has changed: whatever waits for that operation on it may be done by now. A primitive's
 * wait_ended must call this last, because the line may be served only after wait_ended has returned. */
void blocked_request_retry(struct apply *apply, const struct operation *operation, struct slice name);
/* The request of that entry, if there is one, leaves the line: it is told that another took its place. */
void blocked_request_replace(struct apply *apply, const struct operation *operation, struct slice name,
                             uint64_t request);

extern const struct primitive blocked_request_primitive;

#endif
