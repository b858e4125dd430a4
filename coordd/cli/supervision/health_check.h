/* The health check of `member`, `elect` and `lock`. Each run is a child process of the supervisor, so that a check
 * that hangs cannot block a renewal. The supervisor decides when a run starts, and reaps it. */
#ifndef COORDD_CLI_HEALTH_CHECK_H
#define COORDD_CLI_HEALTH_CHECK_H

#include "coordd/cli/cli_args.h"

#include <sys/types.h>

/* clang-format off */
#define HEALTH_CHECK_OPTIONS                                                                                 \
    {"check", "COMMAND", "Health check: a shell command that must exit with status 0", true},                \
    {"check-http", "URL", "Health check: a GET that must return a status from 200 to 399, and must not "     \
                          "redirect to a 5xx status on the same host", true},                                \
    {"check-header", "HEADER...", "Header for --check-http, as 'NAME: VALUE'; may be repeated", true},       \
    {"check-tls-name", "NAME", "Server name for an https:// check (default: the URL's host)", true},         \
    {"check-tcp", "HOST:PORT", "Health check: an address that must accept a connection", true},              \
    {"check-output", NULL, "Add the start of the script's standard output or of the HTTP response to the "   \
                           "reason for a failure. For a member, all readers of the group see it", true},     \
    {"check-timeout", "DURATION", "Time limit of the checks (default: half the time between two checks)", true}
/* clang-format on */

enum { CHECK_FAILURE_SIZE = 400 };

struct health_check {
    bool enabled;
    uint64_t timeout_ms; /* 0: the default */
    uint64_t start_period_ms;
    char failure[CHECK_FAILURE_SIZE]; /* why the last run failed, as one line of UTF-8; empty if it passed */
    unsigned failures;                /* consecutive failed runs */
    uint64_t checked_ms;              /* when the last finished run started */
    bool has_passed;                  /* at least once */
    bool unreported;                  /* set when a run ends; the caller clears it */
    /* The run in progress: */
    pid_t process; /* 0: none */
    uint64_t started_ms, limit_ms;
    struct check_report *report; /* shared memory in which the process explains a failure */
};

/* Reads the options. Prints an error and returns false if they are invalid. */
bool health_check_configure(struct health_check *check, const struct cli_args *args);
/* Starts a run, unless one is in progress or no check is enabled. */
void health_check_start(struct health_check *check, struct cli_args *args, uint64_t default_timeout_ms);
/* Records the wait status of check->process. */
void health_check_exited(struct health_check *check, int status);
/* Fails a run that has reached its time limit. Returns the boot_ms time of the next call, or UINT64_MAX. */
uint64_t health_check_enforce_timeout(struct health_check *check);
/* Kills a run in progress, without recording a result. */
void health_check_cancel(struct health_check *check);

#endif
