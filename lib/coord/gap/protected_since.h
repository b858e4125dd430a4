/* Keeps the on_expire actions of a client without credentials away from data that was protected after its request.
 *
 * The gap of a port depends on one node's settings, but all replicas must agree on whether the actions run. Entries
 * therefore carry both facts. The client's node marks the request as `is_unverified`, and the leader records which kinds
 * of data are protected. */
#ifndef COORDD_COORD_GAP_PROTECTED_SINCE_H
#define COORDD_COORD_GAP_PROTECTED_SINCE_H

#include "coord/access/access.h"

enum { PROTECTED_DATA_CODE = 435, PROTECTED_DATA_LEVEL = 11 };

/* The arguments of the command auth.protected. */
struct protected_data {
    uint64_t kinds; /* A subset of DATA_ALL (access_gap.h). */
};
extern const struct record protected_data_record;
void protected_data_store(struct apply *apply, const void *args);
unsigned protected_data_stored(struct rows *rows);

/* Whether the actions, which the entry `created` has stored, read or change protected data. */
bool protected_data_concerns(struct rows *rows, struct list operations, uint64_t created);

#endif
