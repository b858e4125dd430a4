/* Selects the wording of an error detail by cluster feature level. A response, including its detail, may be
 * stored under an idempotency key or in the journal. It must then be identical on all replicas, and below
 * level 5 some of them may run a release that has the old wording. */
#ifndef COORDD_COORD_OLD_DETAIL_H
#define COORDD_COORD_OLD_DETAIL_H

#include "coord/level.h"

/* Never change the second string, which released versions store. This is a macro so that the compiler can
 * check format strings. */
#define DETAIL(apply, current, below_5) (rule_holds(apply, RULE_DETAILS_REWORDED) ? (current) : (below_5))

#endif
