/* The limits of delegation: a caller grants only rights that it has itself, and for no longer than it has
 * them. A function that returns false has responded to the request with an error. */
#ifndef COORDD_COORD_PRIMITIVE_AUTH_DELEGATION_H
#define COORDD_COORD_PRIMITIVE_AUTH_DELEGATION_H

#include "coord/access/access.h"

/* Returns whether the caller's own rules cover all of `rules`, a list of struct access_rule. */
bool auth_may_grant_rules(struct apply *apply, struct list rules);
/* Returns whether the caller has the policy, or manages the policy and has all the rights in it. */
bool auth_may_grant_policy(struct apply *apply, struct slice policy);
/* Returns when the caller's own credential expires, or 0 if it never does. */
uint64_t auth_latest_expiry_ms(const struct apply *apply);
/* Returns whether the caller may issue a secret that expires at `expires_ms`, where 0 means never. */
bool auth_may_grant_until(struct apply *apply, uint64_t expires_ms);

#endif
