/* What a supervisor holds the grant for: a command, the program behind --pipe, or nothing. Each kind has a table. */
#ifndef COORDD_CLI_WORKLOAD_H
#define COORDD_CLI_WORKLOAD_H

#include "coordd/cli/supervision/shared.h"

struct workload {
    const struct workload_kind *kind;
    struct run *run;
    struct shared *shared;
    pid_t command; /* 0 if there is none */
    bool exited;   /* The work has ended, although processes that the command has started may remain. */
};

struct workload_kind {
    /* Returns the nonblocking descriptor from which to read the run's output, or -1. */
    int (*start)(struct workload *workload);
    void (*signal)(struct workload *workload, int number);
    /* Sets `exited` if the work has ended in a way that waitpid does not report. */
    void (*follow)(struct workload *workload);
    bool stops_itself; /* It cannot be killed, so it keeps its grant while it stops. */
};

const struct workload_kind *workload_kind_of(const struct cli_args *args);

#endif
