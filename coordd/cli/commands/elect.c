/* coordd elect: runs a command while this client is the leader of an election. */
#include "coordd/cli/supervision/hold.h"
#include "coordd/commands.h"

static const char help[] =
    "Campaigns in the election NAME, runs COMMAND while this client is the leader, and exits with the\n"
    "status of COMMAND. COMMAND receives the fencing token in COORD_FENCING_TOKEN and the lease ID in\n"
    "COORD_LEASE. If the lease cannot be renewed, COMMAND is stopped before the lease can expire.\n"
    "If this client has to wait for more than a few seconds, it names the leader once on standard error.\n"
    "COMMAND must stay in the foreground, because processes that it leaves running are stopped.\n\n"
    "The leader stops COMMAND and resigns if it is asked to yield while another candidate waits, or if two\n"
    "health checks in a row fail. Checks run three times per TTL.\n\n" PIPE_HELP_HOLDER "\n\n"
    "Other exit codes: 120 the leadership was lost, 124 --wait expired, 125 the request failed,\n"
    "126 COMMAND cannot be executed, 127 COMMAND was not found.";

static const struct hold election = {
    .usage =
        {.name = "elect",
         .operands = "NAME",
         .min_operands = 1,
         .max_operands = 1,
         .runs_command = true,
         .text = help,
         .removed = {"preempt", "ask-to-yield"},
         .options =
             {{"ttl", "DURATION",
               "Lease TTL: how long the leadership lasts if this client dies (default: 15s)", true},
              {"wait", "DURATION", "Give up after this long, e.g. 10m (default: wait until elected)", true},
              {"max-hold", "DURATION", "Stop COMMAND and resign within this time (default: no limit)", false},
              {"candidate", "NAME",
               "Name that identifies this candidate to other clients (default: HOST:PID)", false},
              {"value", "TEXT", "Value to publish while leading, such as this server's address", false},
              {"priority", "N", "Priority from 0 to 255; the highest is elected first (default: 0)", false},
              {"ask-to-yield", NULL, "Ask a leader with a lower --priority to stop its command and resign",
               true},
              {"on-conflict", "takeover",
               "Replace a leader with the same --candidate, which must have crashed", false},
              HOLDER_OPTIONS}},
    .noun = "the leadership of",
    .path = "/v1/elections/",
    .acquire_action = "campaign",
    .release_action = "resign",
    .yields = true,
    .stops_leftovers = true,
    .holder = {"leader", "candidate"},
};

int elect_command(int argc, char **argv)
{
    return hold_command(&election, argc, argv);
}
