/* The node's clocks and its source of randomness. The simulator links its own implementations. */
#ifndef COORDD_CLOCK_H
#define COORDD_CLOCK_H

#include "api/call/boottime.h"

uint64_t wallclock_ms(void); /* Milliseconds since 1970. This clock can jump. */
/* Only for `coordd sandbox`: sets how far wallclock_ms is ahead of the machine's clock. */
void wallclock_set_skipped(uint64_t ms);
/* Returns the current time for reads, so that ages and rates keep advancing while nothing is written. The
 * simulator returns 0, because its checker recomputes every response from the stored records alone. */
uint64_t readclock_ms(void);
uint64_t steady_us(void);     /* A monotonic clock for measuring durations. */
uint64_t random_number(void); /* Never returns 0. */

#endif
