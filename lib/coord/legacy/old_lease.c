/* The behavior of leases at old cluster feature levels. See README.md before you change anything. */
#include "coord/legacy/legacy.h"

#include "coord/lease/lease.h"
#include "coord/level.h"
#include "coord/object/object.h"

enum { TAG_PIN = 'g' };

void lease_pin_below_9(struct apply *apply, uint64_t lease, uint8_t primitive, struct slice name)
{
    if (lease && !rule_holds(apply, RULE_LEASES_PINNED))
        lease_attach(apply, lease, primitive, object_tag(apply, name, TAG_PIN, slice_of(NULL, 0)));
}

void lease_unpin_below_9(struct apply *apply, uint64_t lease, uint8_t primitive, struct slice name)
{
    if (lease && !rule_holds(apply, RULE_LEASES_PINNED))
        lease_detach(apply, lease, primitive, object_tag(apply, name, TAG_PIN, slice_of(NULL, 0)));
}
