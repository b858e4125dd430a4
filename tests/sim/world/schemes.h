/* Faults that are aimed at sessions, and at what is attached to them. */
#ifndef COORDD_TESTS_SIM_WORLD_SCHEMES_H
#define COORDD_TESTS_SIM_WORLD_SCHEMES_H

#include "tests/sim/sim.h"

void schemes_draw(struct faults *faults); /* which one this life has, if any */
void schemes_step(void);                  /* between turns: a node may die */
void schemes_turn(struct sim_node *sim);  /* at the end of its turn: it may die, or hang */
void schemes_session(
    const struct sim_node *sim); /* an entry that opens its session was applied by somebody */
void schemes_granted(
    struct sim_node *sim); /* Its client has received a grant on a named lease after a wait. */

bool schemes_lose(unsigned from, unsigned to, struct slice frame); /* by the nodes' numbers */
uint64_t schemes_delay_ms(unsigned to, uint8_t kind);
uint64_t schemes_level(const struct sim_node *sim); /* that its version knows, when it starts now */

/* For clients: */
struct sim_node *schemes_place(void); /* to which many connect; NULL: to any */
unsigned schemes_hold(void);          /* so many locks are held by connections all the time; 0: no matter */
bool schemes_nest(void);              /* there are some that take a lock again and again */
bool schemes_leave(const struct sim_node *at); /* ... and leave when that one has taken it for them */
bool schemes_wait(void);                       /* ... each time on a lease of its own, that nobody renews */

#endif
