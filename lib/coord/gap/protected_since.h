/* Keeps the on_expire actions that a client without credentials has stored from changing data that was protected later.
 *
 * The gap of a port depends on one node's settings, but all replicas must agree on whether the actions run. The leader
 * therefore records in an entry which kinds of data it withholds, and the state keeps the index at which each kind was
 * added. A later lease needs no check, because its request has passed the gap. */
#ifndef COORDD_COORD_GAP_PROTECTED_SINCE_H
#define COORDD_COORD_GAP_PROTECTED_SINCE_H

#include "coord/access/access.h"

enum { PROTECTED_DATA_CODE = 435, PROTECTED_DATA_LEVEL = 11 };

/* The arguments of the command auth.protected. */
struct protected_data {
    uint64_t kinds; /* DATA_KEYS and DATA_ZNODES (access_gap.h) */
};
extern const struct record protected_data_record;
void protected_data_store(struct apply *apply, const void *args);
unsigned protected_data_stored(struct rows *rows);

/* Returns the kinds of data that were protected after the entry `created`, or 0 if the stored caller `by` has a
 * credential that is verified. `by` may be NULL. */
unsigned protected_data_after(struct rows *rows, uint64_t created, const struct caller *by);

#endif
