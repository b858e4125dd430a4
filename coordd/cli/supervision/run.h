/* Runs a command while the client holds a grant (a lock, leadership, a task or a group membership), and stops
 * the command before the grant can expire. Three processes are involved:
 *
 *   coordd lock     the main process, which the caller sees; forwards signals
 *     supervisor    renews the lease; appears as "keeper" in process listings
 *       COMMAND
 *
 * The main process and the supervisor both know the earliest time at which the lease can expire. Each stops
 * the command in time even if the other is blocked, for example by a DNS lookup or SIGSTOP. Both are child
 * subreapers, so they find every descendant of the command, whatever its process group is. They share the
 * command's process group, so a terminal treats all three as one job.
 *
 * SIGKILL is handled as follows:
 * - If the main process is killed, the supervisor stops the command. The supervisor has a different name and
 *   command line, so that killall and pkill miss it.
 * - If the supervisor is killed, the kernel kills the command (PR_SET_PDEATHSIG) and the main process kills
 *   the command's descendants.
 * - If both are killed, the kernel kills the command, but its descendants may keep running.
 * The surviving process, if there is one, releases the grant.
 *
 * With --pipe there is no COMMAND, and the main process serves a program instead (pipe.h). The reply 0 takes the place
 * of SIGTERM. Where a command would be killed, the wrapper abandons the grant, which then expires.
 *
 * A worker's runs form a series, which shares one supervisor and therefore its connections. */
#ifndef COORDD_CLI_RUN_H
#define COORDD_CLI_RUN_H

#include "coordd/cli/supervision/health_check.h"
#include "coordd/cli/supervision/lease.h"
#include "coordd/cli/supervision/pipe.h"

enum { RUN_TAIL_MAX = 16000 };

struct run_result {
    int status;              /* wait status, as from waitpid */
    int error;               /* errno if the command could not be started */
    bool lost;               /* the command was stopped because its grant was lost or about to end */
    int signal;              /* the termination signal received during the run, or 0 */
    bool interrupted;        /* the command was asked to stop, so its status does not show that it finished */
    bool rejected;           /* the grant has ended or must be given up, as `failure` explains */
    char failure[512];       /* why the last renewal failed; empty if it succeeded */
    bool killed;             /* the command was sent SIGKILL */
    bool grace_expired;      /* that SIGKILL ended a voluntary stop */
    bool orphaned;           /* the supervisor was killed, so the captured output is lost */
    bool main_killed;        /* the main process died before the command did */
    bool release_failed;     /* the grant could not be released and will end with its lease */
    bool has_offer;          /* the supervisor has attached the next grant to the lease; see run_take_offer */
    enum pipe_answer answer; /* with --pipe; PIPE_WORKING means that the grant was abandoned */
    bool malformed;          /* the program has violated the protocol of --pipe */
};

struct run;

/* The supervisor of a series stays after a run, unless the run has left processes or a grant behind, or a signal has
 * arrived. Its `finish` callback may then acquire the next grant, which it offers to the main process. If that process
 * is paused, killed or about to exit, the supervisor releases the grant again. */
struct series {
    struct buffer message; /* The main process describes each run in it. */
    /* These callbacks run in the supervisor. `begin` applies the message to the supervisor's copy of the run. */
    void (*begin)(struct run *run, struct slice message);
    void (*export_variables)(const struct run *run); /* in the command's process, before exec */
    void (*release_offer)(struct run *run, struct client *client);
    bool may_acquire;    /* The supervisor sets this for `finish`. */
    struct buffer offer; /* `finish` describes the next grant in it, and run_take_offer copies it. */
    /* Internal state: */
    pid_t supervisor; /* 0 if there is none */
    struct shared *shared;
    char cluster[CLUSTER_ID_SIZE]; /* the cluster that the supervisor expects */
};

struct run {
    struct cli_args *args; /* without args->command, the run lasts until a termination signal */
    struct client_lease lease;
    bool outlives_lease;  /* the command keeps running when the lease expires */
    bool stops_leftovers; /* the command's background processes must not outlive its grant */
    /* The grant ends timeout_ms after started_ms, even if it is renewed. A timeout of 0 means no limit. */
    uint64_t started_ms, timeout_ms;
    bool is_deadline; /* that limit is a task's deadline, so the command gets as much of it as possible */
    int input;        /* descriptor for the command's standard input; -1: inherit */
    struct buffer *output; /* captures up to output_max + 1 bytes of standard output; NULL: inherit */
    size_t output_max;
    struct buffer *output_tail; /* receives the last RUN_TAIL_MAX bytes of the captured output */
    uint64_t grace_ms;          /* how long SIGTERM is held back, unless a second signal follows */
    bool exits_after_signal;    /* after a termination signal and grace_ms, do not wait long for `finish` */
    uint64_t drain_ms; /* how long SIGTERM is delayed; unlike grace_ms, it does not lead to SIGKILL */
    /* The time from SIGTERM to SIGKILL in a voluntary stop, during which renewals continue. With 0, it has a
     * default, and a forwarded signal does not lead to SIGKILL. */
    uint64_t stop_grace_ms;
    /* The supervisor updates the next two fields for the `renew` callback. Without outlives_lease, it stops the
     * command if the check keeps failing. */
    struct health_check check;
    bool
        shutting_down; /* SIGTERM, SIGINT or SIGQUIT has arrived; with outlives_lease, `renew` is called next */
    enum pipe_use
        pipe_use; /* With --pipe, the program gets `pipe_line`, and its answer's text is the output. */
    struct slice pipe_line;
    struct series *series; /* NULL: this is the only run */
    void *context;
    /* Both callbacks run in the supervisor, so the main process does not see what they change in memory.
     * If the supervisor was killed, the main process calls `finish` instead. An abandoned grant gets no such call. `finish` returns false if it
     * could not release the grant (see run_result.release_failed). */
    enum renewal_result (*renew)(struct run *run, struct client *client, uint64_t until_ms);
    bool (*finish)(struct run *run, struct client *client, const struct run_result *result);
};

/* Returns false, with a message, if the command's descendants could not be stopped. Call it before requesting a grant. */
bool run_is_possible(const struct cli_args *args);
/* Returns the boot_ms time at which the command gets SIGTERM because of run->timeout_ms, or UINT64_MAX if
 * there is no timeout. */
uint64_t run_timeout_stop_ms(const struct run *run);
/* Runs the command and waits for it to end. Afterwards, run->lease reflects the last renewal. The caller must have
 * closed its connections, which a new supervisor would inherit, unless run_has_supervisor has just returned true. */
struct run_result run_command(struct run *run);
/* Returns true if the supervisor of the previous run in the series will also serve the next one. */
bool run_has_supervisor(struct run *run);
/* Takes over the offered grant. After false, the supervisor has tried to release it, and the lease must be abandoned. */
bool run_take_offer(struct series *series);
/* Ends the supervisor, which first releases a grant that it offers. This waits for only a few seconds. */
void run_end_series(struct series *series);
/* Prints why the command was stopped after its grant was lost. `description` names the grant. */
void run_report_loss(const struct run *run, const struct run_result *result, const char *description);
/* Sets COORD_FENCING_TOKEN, its alias COORD_TOKEN and COORD_CLUSTER for the command. */
void run_export_token(const struct run *run, const char *token);
/* Returns the exit code for a finished run. `description` names the grant in the message if it was lost.
 * If SIGINT (Ctrl-C) ended the command, this function does not return: the process dies by the same
 * signal, so that a calling script stops too. */
int run_exit_code(const struct run *run, const struct run_result *result, const char *description);

#endif
