/* Inspects the on_expire actions of a lease. lease.h declares the functions that store and run them. */
#ifndef COORDD_COORD_LEASE_EXPIRY_ACTIONS_H
#define COORDD_COORD_LEASE_EXPIRY_ACTIONS_H

#include "coord/apply.h"

/* Whether the request, or one of its parts, stores actions. */
bool lease_on_expire_is_requested(const struct operation *operation, const void *args);
/* Whether access control would admit the actions now. The lease must have actions. */
bool lease_on_expire_is_authorized(struct apply *apply, uint64_t lease);

#endif
