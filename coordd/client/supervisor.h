/* The process that renews, and is the parent of the command: see run.h. */
#ifndef COORDD_CLIENT_SUPERVISOR_H
#define COORDD_CLIENT_SUPERVISOR_H

#include "coordd/client/run.h"

#include <stdatomic.h>
#include <sys/types.h>

/* What both processes see. Times are those of boot_ms. */
struct shared {
    _Atomic uint64_t stop_ms, kill_ms; /* when the command gets SIGTERM, and SIGKILL; UINT64_MAX: never */
    atomic_bool stopping;              /* SIGTERM was sent */
    _Atomic uint64_t sent_ms;          /* of the lease */
    struct run_result result;
    bool ended;    /* the command has */
    bool finished; /* and what it held is given back */
};

/* The lease was. */
void shared_set_deadlines(struct shared *shared, const struct run *run);
/* Stops all that descends from the keeper if it is time. Returns in how many ms to look again. */
int shared_enforce_deadlines(struct shared *shared, pid_t supervisor);

_Noreturn void supervisor_main(struct run *run, struct shared *shared, pid_t parent);

#endif
