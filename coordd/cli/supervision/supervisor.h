/* The supervisor process, which renews the lease and is the parent of the command. See run.h. */
#ifndef COORDD_CLI_SUPERVISOR_H
#define COORDD_CLI_SUPERVISOR_H

#include "coordd/cli/supervision/shared.h"

_Noreturn void supervisor_main(struct run *run, struct shared *shared, pid_t parent);

#endif
