/* Runs the command of `coordd watch` after changes: one run at a time, once for a burst, and again after a failure. */
#ifndef COORDD_CLI_TRIGGER_H
#define COORDD_CLI_TRIGGER_H

#include "coordd/cli/cli_args.h"

#include <sys/types.h>

struct trigger {
    struct cli_args *args;
    int fds[2];
    pid_t process;                      /* the running command, or 0 */
    uint64_t timeout_ms;                /* of one run; 0: none */
    uint64_t started_ms, warn_after_ms; /* when the run started, and the age at which it is next reported */
    int stop_signal;                    /* the last signal that the timeout has sent to the run, or 0 */
    bool has_started;                   /* the command could be executed at least once */
    int signal;                         /* the termination signal that this process has received, or 0 */
    uint64_t first_ms, due_ms;          /* the first change that no run has seen, and the next run; 0: none */
    uint64_t retry_ms;                  /* the pause after the last failure; 0 after a success */
};

/* Installs the client's poll hook, which runs the command. The hook ends the process after a termination signal,
 * and if the command cannot be executed at the start. */
void trigger_open(struct trigger *trigger, struct cli_args *args, struct client *client, uint64_t timeout_ms);
/* Requests a run that starts after this call. */
void trigger_request(struct trigger *trigger);
/* Waits for a run in progress. */
void trigger_close(struct trigger *trigger);

#endif
