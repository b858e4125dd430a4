/* What is kept for somebody who is gone, and leases that nobody renews. */
#ifndef COORDD_TESTS_SIM_JUDGES_KEPT_H
#define COORDD_TESTS_SIM_JUDGES_KEPT_H

#include "tests/sim/judges/ledger.h"

void kept_renewal(const struct call *call); /* it was sent, or came to its end */
/* When the leader may hear what was sent until now, also if its sender is gone. */
uint64_t kept_heard_ms(void);
/* Returns the round trip in which the simulated links let a leader reach a majority. */
uint64_t kept_majority_trip_ms(const struct sim_node *leader);
void kept_entry(const struct apply *apply);
void kept_look(void); /* now and then */

uint64_t kept_touched_ms(uint64_t lease); /* when somebody may have renewed it last */

#endif
