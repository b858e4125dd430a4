/* Runs a command for as long as something is held, and stops it before that can end.
 *
 *   coordd lock           the process that its caller sees: passes signals on
 *     keeper              renews
 *       COMMAND
 *
 * Both know when the lease ends at the earliest, and each stops the command in time, whatever holds the other
 * one up: looking up a name, a SIGSTOP. Both inherit what loses its parent, so they find all that the command
 * has started, whatever its process group. They share the command's group, so a terminal treats them as one
 * job.
 *
 * killed (SIGKILL)      who stops the command
 *   the visible process   the keeper, which has another name and other arguments, so that killall and pkill
 *                         miss it
 *   the keeper            the kernel (PR_SET_PDEATHSIG), and the visible process what the command has started
 *   both at once          the kernel; what the command has started may go on
 * Whoever is left gives back what was held. */
#ifndef COORDD_CLIENT_RUN_H
#define COORDD_CLIENT_RUN_H

#include "coordd/client/lease.h"

struct run_result {
    int status;          /* as waitpid gives it */
    int error;           /* errno: it could not be run */
    bool lost;           /* it was stopped, since what it held was lost or about to end */
    int signal;          /* that it was sent meanwhile, to end; 0 */
    bool orphaned;       /* the keeper was killed, and with it what the command had printed */
    bool release_failed; /* what was held could not be given back: it ends with its lease */
};

struct run {
    struct cli_args *args; /* whose command it is */
    struct client_lease lease;
    bool outlives_lease; /* goes on without the lease */
    uint64_t started_ms,
        timeout_ms;        /* what is held ends so long after that, renewed or not; 0: it does not */
    int input;             /* a file for its standard input; -1: that of this process */
    struct buffer *output; /* gets its standard output, at most output_max bytes and one; NULL: nobody */
    size_t output_max;
    void *context;
    /* Both are called in the keeper, where nobody else sees what they change; the second one in the visible
     * process when the keeper was killed; false: see ending.kept. */
    enum renewal (*renew)(struct run *run, struct client *client, uint64_t until_ms);
    bool (*finish)(struct run *run, struct client *client, const struct run_result *result);
};

/* When the command gets SIGTERM though all is renewed; UINT64_MAX: never. */
uint64_t run_timeout_stop_ms(const struct run *run);
/* run->lease is as it was last renewed, afterwards. */
struct run_result run_command(struct run *run);
/* The exit code of a command that has run one. Does not return when that was interrupted from the terminal:
 * this process ends by the same signal, so that a script that called it ends, too. */
int run_exit_code(const struct run *run, const struct run_result *result, const char *description);

#endif
