/* Decides whether a thread is in an endless loop. It counts only the thread's own processor time, so a slow disk, a
 * busy machine or a paused process cannot cause a false alarm. */
#ifndef COORDD_CRASH_LOOPS_H
#define COORDD_CRASH_LOOPS_H

#include "coordd/crash/crash_record.h"

/* Work that was stopped as a loop may only be slow, so its next attempt gets twice the time. Reads do not. */
void loops_remember(const struct crash_record *record);
/* Handles THREADS_TICK. Returns the seconds without progress if the thread must be stopped, and otherwise 0. */
uint64_t loops_tick(void);

#endif
