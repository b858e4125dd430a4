/* coordd once: runs a command on only one of the many hosts that could run it. */
#include "coordd/client/hold.h"
#include "coordd/commands.h"

static const struct hold once = {
    .usage =
        {.name = "once",
         .operands = "NAME",
         .min_operands = 1,
         .max_operands = 1,
         .runs_command = true,
         .text =
             "Runs COMMAND unless that was done already under this NAME, and ends with its status. "
             "While another\n"
             "one is at it, waits: if that dies or fails, its turn has come. Status 0 without running "
             "anything:\n"
             "it is done. COMMAND has the fencing token in COORD_TOKEN, the lease in COORD_LEASE.\n"
             "Exit codes of its own: 120 lease lost, 121 COMMAND succeeded but may not be recorded as done,\n"
             "124 --wait over, 125 refused, 126 and 127 not run.",
         .options = {{"window", "12h", "may be done again so long after it was done (never)", false},
                     {"at-most-once", NULL,
                      "is never begun twice: if COMMAND fails or its host dies, others are refused", false},
                     {"ttl", "30s", "of the lease (15s): how long others wait for a host that vanishes",
                      true},
                     {"wait", "10m", "give up after that; without it, wait until it is done", true},
                     {"owner", "TEXT", "shown to others (HOST:PID)", false}}},
    .noun = "once",
    .path = "/v1/once/",
    .acquire_action = "begin",
    .release_action = "complete",
    .fail_action = "fail",
    .settled_code = "already_done",
    .holder = {NULL, "owner"}};

int once_command(int argc, char **argv)
{
    return hold_command(&once, argc, argv);
}
