/* The queries lock.get, lock.list and lock.check, and what other views show of a lock. */
#ifndef COORDD_COORD_PRIMITIVE_LOCK_VIEW_H
#define COORDD_COORD_PRIMITIVE_LOCK_VIEW_H

#include "coord/primitive/lock/lock.h"

void lock_get(struct apply *apply, const void *arguments);
void lock_list(struct apply *apply, const void *arguments);
void lock_check_token(struct apply *apply, const void *arguments);
/* Returns the lock as lists show it, for lock_item_record. */
const void *lock_item(struct apply *apply, struct slice name);
/* The hooks `path`, `waiters` and `yield` (operation.h), which describe an attachment of a lease. */
struct slice lock_path(struct apply *apply, struct slice tag);
uint64_t lock_waiters(struct apply *apply, struct slice tag);
const struct yield_request *lock_asked(struct apply *apply, struct slice tag);

#endif
