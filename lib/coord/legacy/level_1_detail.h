/* At level 1, most error responses are stored under their idempotency keys. Their details are then part of
 * the state, and must have the wording of the first release. From level 2 on, errors are not stored. */
#ifndef COORDD_COORD_LEGACY_LEVEL_1_DETAIL_H
#define COORDD_COORD_LEGACY_LEVEL_1_DETAIL_H

#include "coord/level.h"

/* Never change the second string. This is a macro so that the compiler can check format strings. */
#define DETAIL(apply, current, at_level_1) (rule_holds(apply, RULE_RETRY_KEYS) ? (current) : (at_level_1))

#endif
