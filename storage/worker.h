/* Runs a function in a dedicated thread, for work that would block the node's event loop. The simulator
 * has an implementation without threads. */
#ifndef COORDD_STORAGE_WORKER_H
#define COORDD_STORAGE_WORKER_H

#include <stdatomic.h>
#include <stdbool.h>

struct worker;

/* Starts the work. Returns NULL if no thread can be created. */
struct worker *worker_begin(void (*work)(void *context), void *context);
bool worker_done(const struct worker *worker);
/* Waits for the work to finish and frees the worker. */
void worker_end(struct worker *worker);

/* Throttles the worker; the work function calls it periodically. It sleeps for as long as the thread has
 * worked since the previous call, which leaves the disk to others half of the time. It returns early once
 * *canceled is set, because another thread may be waiting for the worker. */
void worker_throttle(const atomic_bool *canceled);

#endif
