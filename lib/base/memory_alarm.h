/* Notices work that allocates so much memory that the kernel may kill the process. It counts all of a thread's
 * allocations through memory.h, including those that have been freed, so the alarm must be harmless. */
#ifndef COORDD_BASE_MEMORY_ALARM_H
#define COORDD_BASE_MEMORY_ALARM_H

#include <stddef.h>

struct memory_alarm {
    size_t bytes;
    void (*raise)(void); /* Called once, before the allocation with which the work reaches `bytes`. */
    void (*clear)(void); /* Called when work that has raised the alarm ends. */
};

/* Call this before any other thread starts. */
void memory_alarm_configure(struct memory_alarm settings);
/* These enclose one piece of work of the calling thread. They do not nest. */
void memory_alarm_begin(void);
void memory_alarm_end(void);

#endif
