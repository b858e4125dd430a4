/* Changes a hold that continues: upgrades, downgrades and repeated requests of its lease.
 *
 * An upgraded hold gets a new token and keeps its hold count. Its earlier tokens stay valid, because some
 * callers have no other: a function that acquired the lock before a nested function upgraded it, or a
 * client that never received the response to its upgrade.
 *
 * Invariant: each earlier token has a row that describes the hold as it was. The row's `now` is the token
 * of the hold that lists it in `former`. */
#ifndef COORDD_COORD_PRIMITIVE_LOCK_UPGRADE_H
#define COORDD_COORD_PRIMITIVE_LOCK_UPGRADE_H

#include "coord/primitive/lock/lock.h"

/* Merges the old hold, which the request upgrades, into the new hold, which is not stored yet. */
void lock_replace(struct lock *lock, const struct lock_request *request, const struct holder_row *old,
                  struct holder_row *holder);
/* Deletes the hold's row and the rows of the tokens that it replaced. */
void lock_delete_hold(struct lock *lock, const struct holder_row *holder);
/* Records that another request of the same lease is notified of the hold. With `again`, that request also
 * increments the hold count. Returns true if the hold was still a provisional grant (offer.h). The caller
 * must then settle the offer, after it has made this call for every lock of the offer. */
bool lock_record_delivery(struct lock *lock, struct holder_row *holder, bool again);
/* Stores the meta and the delay, if it gives them, of another request of the lease that has the hold. */
void lock_update_attributes(struct lock *lock, struct holder_row *holder,
                            const struct lock_attributes *given);
/* Weakens the hold, which keeps its token. The caller stores the hold and emits the event. */
void lock_downgrade(struct lock *lock, struct holder_row *holder, uint64_t mode, uint64_t permits);
/* Undoes the upgrades of which no client was notified. The hold keeps its token. */
void lock_roll_back_upgrades(struct lock *lock, struct holder_row *holder);

#endif
