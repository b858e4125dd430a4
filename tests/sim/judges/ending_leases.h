/* Tracks the leases that have ended, but whose attachments later entries still release (lease_end.c). */
#ifndef COORDD_TESTS_SIM_JUDGES_ENDING_LEASES_H
#define COORDD_TESTS_SIM_JUDGES_ENDING_LEASES_H

#include "tests/sim/sim.h"

/* The other checkers of an entry run between these two calls. */
void ending_leases_begin_entry(struct apply *apply, const struct command *command);
void ending_leases_end_entry(struct apply *apply);

/* Returns true if the lease is ending before or after this entry. */
bool ending_leases_include(uint64_t lease);
/* Returns true if the entry expires leases, or if it may continue an expiry. */
bool entry_is_expiry(const struct command *command);

#endif
