/* coordd once: runs a command on only one of the many hosts that could run it. */
#include "coordd/cli/supervision/hold.h"
#include "coordd/commands.h"

static const char help[] =
    "Runs COMMAND unless a client has already completed the job NAME, and exits with the status of\n"
    "COMMAND. If another client is running the job, waits and takes over if that client fails or dies.\n"
    "A COMMAND that a signal to this process has interrupted counts as failed, even if it exits with 0.\n"
    "If the job is already done, prints which client completed it and exits with 0.\n"
    "COMMAND receives the fencing token in COORD_FENCING_TOKEN and the lease ID in COORD_LEASE.\n\n"
    "With --pipe, the first line of output is the fencing token, and the line done or fail ends the "
    "run.\n" PIPE_HELP_ASK "\n\n"
    "Other exit codes: 120 the lease was lost, 121 COMMAND succeeded but may not be recorded as done,\n"
    "124 --wait expired, 125 the request failed, 126 COMMAND cannot be executed, 127 it was not found.";

static const struct hold once = {
    .usage = {.name = "once",
              .operands = "NAME",
              .min_operands = 1,
              .max_operands = 1,
              .runs_command = true,
              .text = help,
              .options = {{"period", "DURATION", "Run once in each fixed period, e.g. 24h for each UTC day",
                           false},
                          {"window", "DURATION",
                           "Allow another run this long after the last one ended (default: never)", false},
                          {"at-most-once", NULL,
                           "Never start the job again if COMMAND fails or its host dies", false},
                          {"ttl", "DURATION",
                           "Lease TTL: how long other clients wait if this client dies (default: 15s)", true},
                          {"wait", "DURATION",
                           "Give up after this long, e.g. 10m (default: wait until the job is done)", true},
                          {"owner", "NAME",
                           "Name that identifies this client to other clients (default: HOST:PID)", false},
                          PIPE_OPTION}},
    .noun = "the job",
    .path = "/v1/once/",
    .acquire_action = "begin",
    .release_action = "complete",
    .fail_action = "fail",
    .settled_code = "already_done",
    .holder = {NULL, "owner"},
};

int once_command(int argc, char **argv)
{
    return hold_command(&once, argc, argv);
}
