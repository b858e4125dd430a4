/* Reads the system's clocks for the API threads. */
#ifndef COORDD_API_CALL_CLOCK_NS_H
#define COORDD_API_CALL_CLOCK_NS_H

#include <stdint.h>
#include <time.h>

static inline uint64_t clock_ns(clockid_t clock)
{
    struct timespec now;
    clock_gettime(clock, &now);
    return (uint64_t)now.tv_sec * 1000000000 + (uint64_t)now.tv_nsec;
}

#endif
