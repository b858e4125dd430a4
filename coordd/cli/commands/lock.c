/* coordd lock: runs a command while holding a lock. */
#include "coordd/cli/supervision/hold.h"
#include "coordd/commands.h"

static const char help[] =
    "Waits for the lock NAME, runs COMMAND while holding it, and exits with the status of COMMAND.\n"
    "If it has to wait for more than a few seconds, it names the holder once on standard error.\n"
    "COMMAND receives the fencing token in COORD_FENCING_TOKEN and the lease ID in COORD_LEASE.\n"
    "If the lease cannot be renewed, COMMAND is stopped before the lease can expire.\n\n"
    "If two health checks in a row fail, COMMAND is stopped and the lock is released. Checks run three\n"
    "times per TTL.\n\n" PIPE_HELP_HOLDER "\n\n"
    "Other exit codes: 120 the lock was lost, 124 --wait expired, 125 the request failed,\n"
    "126 COMMAND cannot be executed, 127 COMMAND was not found.";

static const struct hold lock = {
    .usage = {.name = "lock",
              .operands = "NAME",
              .min_operands = 1,
              .max_operands = 1,
              .runs_command = true,
              .text = help,
              .options =
                  {{"ttl", "DURATION",
                    "Lease TTL: how long the lock stays held if this client dies (default: 15s)", true},
                   {"wait", "DURATION",
                    "Give up after this long, e.g. 10m (default: wait until the lock is free)", true},
                   {"max-hold", "DURATION",
                    "Stop COMMAND and release the lock within this time (default: no limit)", false},
                   {"owner", "NAME", "Name that identifies this holder to other clients (default: HOST:PID)",
                    false},
                   {"mode", "MODE", "Lock mode: exclusive, shared or semaphore (default: exclusive)", false},
                   {"limit", "N", "Total number of permits of the semaphore", false},
                   {"permits", "N", "Number of permits to take from the semaphore (default: 1)", false},
                   {"priority", "N",
                    "Priority in the wait queue, from 0 to 255; higher goes first (default: 0)", false},
                   {"on-conflict", "takeover",
                    "Replace a holder with the same --owner, which must have crashed", false},
                   {"delay", "DURATION",
                    "Keep the lock unavailable for this long if the lease expires (default: 0s)", false},
                   HOLDER_OPTIONS}},
    .noun = "the lock",
    .path = "/v1/locks/",
    .acquire_action = "acquire",
    .release_action = "release",
    .takes_meta = true,
    .holder = {"holder", "owner"},
};

int lock_command(int argc, char **argv)
{
    return hold_command(&lock, argc, argv);
}
