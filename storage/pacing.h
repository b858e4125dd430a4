/* Keeps a background commit of the state from delaying the requests.
 *
 * A plain flush queues all pages of a commit on the device at once, and each flush of the log then waits
 * behind hundreds of them. A paced flush first writes them back a few at a time. That has to happen after
 * LMDB has written the pages and before it flushes them, and LMDB has no hook there. This module therefore
 * defines fdatasync for the whole program. It always ends with the C library's fdatasync, and adds nothing on
 * other threads. */
#ifndef COORDD_STORAGE_PACING_H
#define COORDD_STORAGE_PACING_H

#include <stddef.h>

/* Paces the flushes of the calling thread, which will write about `pages` pages of 4 KiB each. */
void pacing_begin(size_t pages);
/* Returns how many flushes have failed on the calling thread. LMDB's errors do not distinguish a failed flush
 * from a failed write. */
unsigned pacing_failed_flushes(void);

#endif
