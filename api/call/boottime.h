/* The clock that the API threads and the node share. The simulator links its own. */
#ifndef COORDD_API_CALL_BOOTTIME_H
#define COORDD_API_CALL_BOOTTIME_H

#include <stdint.h>

/* Returns CLOCK_BOOTTIME in milliseconds. */
uint64_t boottime_ms(void);

#endif
