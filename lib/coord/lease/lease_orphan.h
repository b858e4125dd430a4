/* Below RULE_LEASES_PINNED, a request can attach a barrier's party, a waiting claim or a task to a lease that has
 * ended during that request. Such an orphan never expires. When the level rises, deferred work visits the leases
 * of all attachments, and treats each orphan as if its lease had just expired.
 *
 * The tag of that work is ('o' lease), with the first lease that it has yet to visit. */
#ifndef COORDD_COORD_LEASE_LEASE_ORPHAN_H
#define COORDD_COORD_LEASE_LEASE_ORPHAN_H

#include "coord/apply.h"

/* The level_raised hook of leases. */
void lease_orphans_level_raised(struct apply *apply, uint64_t old_level);
/* Whether deferred work of leases with this tag is the removal of orphans. */
bool lease_orphans_have_tag(struct slice tag);
void lease_orphans_remove(struct apply *apply, struct slice tag);
/* Whether an attachment without a lease is an orphan that is going to be removed. */
bool lease_orphan_is_expected(struct apply *apply, uint64_t lease, uint8_t code, struct slice tag);

#endif
