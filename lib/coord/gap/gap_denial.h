/* Denies the requests that concern data which the caller's port withholds (access_gap.h). */
#ifndef COORDD_COORD_GAP_GAP_DENIAL_H
#define COORDD_COORD_GAP_GAP_DENIAL_H

#include "coord/access/access.h"
#include "coord/gap/access_gap.h"

/* While access control is off, nothing verifies an access token or a JWT. `caller` may be NULL. */
bool gap_caller_is_verified(struct rows *rows, const struct caller *caller);
/* Returns the caller's gap, or NULL if it has none or has a credential that is verified. */
const struct access_gap *gap_of_caller(struct rows *rows, const struct caller *caller);
/* Returns the kinds of data to which the object with this path belongs. Log entries depend on the result for the
 * paths of commands (protected_since.h), so changing it needs a level. */
unsigned gap_data_of_path(const struct access_gap *gap, struct slice path);
/* Returns true if the gap of apply->caller allows the request. Otherwise it responds with an error. */
bool gap_admits(struct apply *apply, const struct operation *operation, const void *args);
/* Whether a stream or a list must omit the object with this path. `gap` may be NULL. */
bool gap_hides(const struct access_gap *gap, struct slice path);
/* Whether a stream on a prefix must also omit it. Such a stream cannot tell the leases of etcd's clients from others. */
bool gap_hides_from_prefix(const struct access_gap *gap, struct slice path);

#endif
