/* Clients that use values of the largest size. */
#ifndef COORDD_TESTS_SIM_CLIENTS_LARGEST_H
#define COORDD_TESTS_SIM_CLIENTS_LARGEST_H

#include "tests/sim/sim.h"

/* Returns the size of a log segment in this run, which must hold the largest entry. */
uint64_t largest_segment_bytes(void);
/* In one random run of sixteen, gives a few calls the largest value or payload. In one of five, makes
 * some keys long. Returns the call. */
struct call *largest_sometimes(struct call *call);
/* Runs the script of `sim --largest`. */
void largest_run(void);

#endif
