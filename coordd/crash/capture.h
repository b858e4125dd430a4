/* Fills a crash record from the current thread, in a signal handler. The memory may be corrupt, so the caller must
 * expect a fault in each function. Arguments, names of objects and credentials are never copied. */
#ifndef COORDD_CRASH_CAPTURE_H
#define COORDD_CRASH_CAPTURE_H

#include "coordd/crash/crash_record.h"

void capture_operation(struct crash_record *record);
void capture_caller(struct crash_record *record);
void capture_stack(struct crash_record *record);

#endif
