/* Aborts a waiting request from any node. A protocol needs this if its clients cancel a request with a second
 * request, which a load balancer may send elsewhere, instead of closing the connection.
 *
 * The first request carries an abort ID (struct guarded_args), and the command wait.abort names that ID. Each
 * identity has its own IDs. The log decides which comes first:
 * - If the request is waiting, even with a provisional grant, it fails with OUTCOME_WAIT_BROKEN_OFF.
 * - If it has not arrived yet, it fails in the same way when it does.
 * - If it has its response, it keeps its grant, because the client may be using it.
 *
 * Row: KEY_ABORT, size of the ID, ID, identity -> abort_row. Every row has a timer that deletes it. */
#ifndef COORDD_COORD_WAIT_ABORT_H
#define COORDD_COORD_WAIT_ABORT_H

#include "coord/apply.h"
#include "coord/level.h"

enum {
    WAIT_ABORT_ID_SIZE = 16,
    WAIT_ABORT_KEPT_MS = 2 * 60 * 1000, /* A request with an abort ID must wait for less than this. */
};

struct wait_abort_args {
    struct slice id;
};
extern const struct record wait_abort_record;
extern const struct operation *const operation_wait_abort;
void wait_abort(struct apply *apply, const void *arguments);

/* Call this before a request with an abort ID runs. If the request is already aborted, it responds and
 * returns false. */
bool wait_abort_admits(struct apply *apply, struct slice id);
/* Call this after the request has run. */
void wait_abort_register(struct apply *apply, struct slice id);

/* The timer hook of wait_primitive. */
void wait_abort_timer(struct apply *apply, uint64_t at_ms, struct slice tag);

#endif
