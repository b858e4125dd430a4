#ifndef COORDD_TESTS_CRASH_FLUSHER_H
#define COORDD_TESTS_CRASH_FLUSHER_H

#include "storage/flusher.h"

/* Does the work of the background thread for the flush that began last, unless that is done already. */
void flusher_run_latest(void);

#endif
