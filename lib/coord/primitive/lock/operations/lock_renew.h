/* Keeps a hold alive. Neither operation changes the rows of the lock. */
#ifndef COORDD_COORD_PRIMITIVE_LOCK_RENEW_H
#define COORDD_COORD_PRIMITIVE_LOCK_RENEW_H

#include "coord/primitive/lock/lock.h"

/* lock.renew needs no log entry. On the client's node, the first function names the lease to renew, and the
 * second responds after the leader has renewed it. */
void lock_renews(struct apply *apply, const void *arguments);
void lock_renewed(struct apply *apply, const void *arguments, const struct renewal *renewals, size_t count);
/* lock.extend gives the lease a longer TTL, so it goes through the log. */
void lock_extend(struct apply *apply, const void *arguments);

#endif
