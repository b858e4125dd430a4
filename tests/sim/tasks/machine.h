/* One state machine without a cluster. It stands in for the leader, which proposes timers, deferred work and
 * the expiry of leases. The trace has the syntax of tests/script. */
#ifndef COORDD_TESTS_SIM_TASKS_MACHINE_H
#define COORDD_TESTS_SIM_TASKS_MACHINE_H

#include "tests/sim/sim.h"

typedef void entry_observer(const struct apply *apply, const struct command *command);

void machine_open(entry_observer *observer);
uint64_t machine_now_ms(void);
/* Nothing in this arena is freed during a history. */
struct arena *machine_arena(void);

/* Returns the response, or NULL if the request waits. */
const struct answer *machine_apply(const struct operation *operation, const void *args);
/* Runs a command or a query, whose arguments are `name=value` words. The response to a query is valid until the
 * next query. */
const struct answer *machine_ask(const char *operation, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* Moves the clock, and leaves the work that becomes due as a backlog. */
void machine_jump(uint64_t duration_ms);
/* Moves the clock, and does all background work on time. */
void machine_advance(uint64_t duration_ms);
/* Applies one entry of background work. Returns false if none is due. */
bool machine_work(void);
bool machine_has_work(void);
/* Checks the invariants of the rows. */
void machine_check(void);

#endif
