/* Read-only transactions, which a node serves like a query, without a log entry. */
#ifndef COORDD_COORD_PRIMITIVE_TXN_READ_H
#define COORDD_COORD_PRIMITIVE_TXN_READ_H

#include "coord/txn/txn.h"

/* Returns true if the command is a transaction whose entry would leave nothing in the state, whichever branch
 * runs. An idempotency key stores the response, and a privileged query is recorded in the journal, so both
 * need an entry. `guard` may be NULL. */
bool txn_is_read_only(const struct operation *operation, const void *args, const struct guarded_args *guard);

/* Runs such a transaction for apply->caller on the state after the entry apply->index, and checks the fence
 * of `guard` against that state. */
void txn_read(struct apply *apply, void *args, const struct guarded_args *guard);

#endif
