/* Keeps the on_expire actions that a client without credentials has stored from changing data that was protected later.
 *
 * The gap of a port depends on one node's settings, but all replicas must agree on whether the actions run. Entries
 * therefore carry both facts. The client's node marks the caller as `is_unverified`, and the leader records which kinds
 * of data are protected. The state keeps the index at which each kind was added. A later lease needs no check, because
 * its request has passed the gap. */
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

/* Returns the kinds of data that were protected after the entry `created`, or 0 if the gaps do not apply to the
 * stored caller `by`, which may be NULL. */
unsigned protected_data_after(struct rows *rows, uint64_t created, const struct caller *by);

#endif
