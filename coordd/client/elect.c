/* coordd elect: runs a command while this client is the leader of an election. */
#include "coordd/client/hold.h"
#include "coordd/commands.h"

static const struct hold election = {
    .usage =
        {.name = "elect",
         .operands = "NAME",
         .min_operands = 1,
         .max_operands = 1,
         .runs_command = true,
         .text =
             "Stands in the election until it leads, runs COMMAND while it does, and ends with its status.\n"
             "COMMAND has the fencing token in COORD_TOKEN, the lease in COORD_LEASE. It is stopped before\n"
             "somebody else can lead.\n"
             "Exit codes of its own: 120 leadership lost, 124 --wait over, 125 refused, 126 and 127 not run.",
         .options = {{"ttl", "30s", "of the lease (15s): how long leadership outlives a client that vanishes",
                      true},
                     {"wait", "10m", "give up after that; without it, wait until elected", true},
                     {"candidate", "TEXT", "shown to others (HOST:PID)", false},
                     {"value", "TEXT", "shown to those who look for the leader, such as its address", false},
                     {"priority", "N", "0 to 255: higher leads before lower", false},
                     {"on-conflict", "takeover", "a leader of that --candidate died, and gives way", false}}},
    .noun = "the election",
    .path = "/v1/elections/",
    .acquire_action = "campaign",
    .release_action = "resign",
    .holder = {"leader", "candidate"}};

int elect_command(int argc, char **argv)
{
    return hold_command(&election, argc, argv);
}
