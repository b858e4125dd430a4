/* coordd lock: runs a command while holding a lock. */
#include "coordd/client/hold.h"
#include "coordd/commands.h"

static const struct hold lock = {
    .usage = {.name = "lock",
              .operands = "NAME",
              .min_operands = 1,
              .max_operands = 1,
              .runs_command = true,
              .text =
                  "Waits for the lock, runs COMMAND while it holds it, and ends with its status. COMMAND has "
                  "the\n"
                  "fencing token in COORD_TOKEN, the lease in COORD_LEASE. It is stopped before the lease "
                  "can end.\n"
                  "Exit codes of its own: 120 lock lost, 124 --wait over, 125 refused, 126 and 127 not run.",
              .options = {{"ttl", "30s",
                           "of the lease (15s): how long the lock outlives a client that vanishes", true},
                          {"wait", "10m", "give up after that; without it, wait until it is free", true},
                          {"owner", "TEXT", "shown to others (HOST:PID)", false},
                          {"mode", "MODE", "exclusive, shared or semaphore (exclusive)", false},
                          {"limit", "N", "of a semaphore: permits that there are", false},
                          {"permits", "N", "of a semaphore: permits to take (1)", false},
                          {"priority", "N", "0 to 255: higher waits before lower", false},
                          {"on-conflict", "takeover", "a holder of that --owner died, and gives way", false},
                          {"delay", "10s", "nobody gets the lock for so long after a holder that vanished",
                           false}}},
    .noun = "the lock",
    .path = "/v1/locks/",
    .acquire_action = "acquire",
    .release_action = "release",
    .holder = {"holder", "owner"}};

int lock_command(int argc, char **argv)
{
    return hold_command(&lock, argc, argv);
}
