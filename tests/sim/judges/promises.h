/* Every remaining time that a node reports is a promise: no leader may end the lease before it. All times are true time. */
#ifndef COORDD_TESTS_SIM_JUDGES_PROMISES_H
#define COORDD_TESTS_SIM_JUDGES_PROMISES_H

#include "tests/sim/sim.h"

void promises_add(uint64_t lease, uint64_t until_ms);
/* Adds the times in any response, including those of reads and errors. They count from the request. */
void promises_add_response(const struct call *call, uint64_t sent_ms);
/* Call this when the entry at `index` has expired the lease. */
void promises_check_expiry(uint64_t lease, uint64_t index);
/* Call this after each turn. It compares a new leader's deadlines with all promises, and adds the times that a leader
 * would report without a read round. */
void promises_check_leader(const struct sim_node *sim);

#endif
