/* Gives each thread a stack for signal handlers, so that a stack overflow can be recorded, and a timer that measures
 * its processor time. The linker redirects pthread_create to this module, so that no thread is left out. */
#ifndef COORDD_CRASH_THREADS_H
#define COORDD_CRASH_THREADS_H

#include <signal.h>

/* A thread gets this signal for each second that it computes. Its default action is harmless after an exec. */
#define THREADS_TICK SIGURG

/* Covers the calling thread and all threads that are created later. Call it once. */
void threads_watch(void);

#endif
