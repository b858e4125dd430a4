/* An implicit lease ends with its last attachment. An operation may remove that attachment before it adds the next
 * one, for example when one wait replaces another. The check of a lease that a request names (object_lease_lives)
 * therefore pins the lease, and apply_run unpins it when the operation has returned.
 *
 * A pin is not stored, and does not protect a lease against lease_end. */
#ifndef COORDD_COORD_LEASE_LEASE_PIN_H
#define COORDD_COORD_LEASE_LEASE_PIN_H

#include "coord/apply.h"

void lease_pin(struct apply *apply, uint64_t lease);
/* Call this for a lease that has lost its last attachment. Returns true if the lease must not end yet. */
bool lease_pin_postpones_end(struct apply *apply, uint64_t lease);
/* Also ends the lease if only the pin has kept it alive. */
void lease_unpin_newest(struct apply *apply);

#endif
