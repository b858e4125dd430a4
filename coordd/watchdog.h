/* Ends the process if the node thread hangs. */
#ifndef COORDD_WATCHDOG_H
#define COORDD_WATCHDOG_H

#include "api/call/mailbox.h"

#include <pthread.h>

enum { HUNG_MS = 10000 };

/* The node thread: a long turn that uses the processor is work, one that does not hangs. */
struct watched {
    pthread_t thread;
    uint64_t worked_ms; /* processor time, when it was last seen to rise */
    uint64_t seen_ms;   /* and when that was */
};

void look(struct watched *watched);
bool is_at_work(struct mailbox *mailbox, const struct watched *watched, uint64_t now_ms);
void watch(struct mailbox *mailbox, struct watched *watched, uint64_t last_look_ms);

#endif
