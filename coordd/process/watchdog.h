/* Ends the process if the disk hangs, because a thread cannot be recovered from a system call that does not
 * return. Work that is only slow may take any time, as long as it makes progress. Only the main thread calls
 * these functions. */
#ifndef COORDD_WATCHDOG_H
#define COORDD_WATCHDOG_H

#include "api/call/mailbox.h"

#include <pthread.h>
#include <stdatomic.h>

/* The caller sets the first two fields and zeroes the others. */
struct watchdog {
    pthread_t thread; /* The node thread. */
    struct mailbox *mailbox;
    uint64_t sampled_ms;         /* When progress was last sampled. */
    uint64_t processor_ms;       /* The node thread's processor time when it last counted as progress. */
    uint64_t progress_ms;        /* When the node thread or the disk last made progress. */
    uint64_t commit_progress_ms; /* When a background commit last made progress, or none was running. */
};

/* Call this about once a second. */
void watchdog_check(struct watchdog *watchdog);
/* Waits until the node thread, which has been asked to stop, sets *ended. Ends the process if the thread
 * hangs, or if it keeps running without stopping. */
void watchdog_await_stop(struct watchdog *watchdog, const atomic_bool *ended);

#endif
