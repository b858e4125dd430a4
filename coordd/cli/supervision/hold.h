/* The shared implementation of `coordd lock`, `elect` and `once`. Each waits for a grant and runs a
 * command while it holds that grant. */
#ifndef COORDD_CLI_HOLD_H
#define COORDD_CLI_HOLD_H

#include "coordd/cli/supervision/health_check.h"
#include "coordd/cli/supervision/pipe.h"

/* The options that `lock` and `elect` share. */
/* clang-format off */
#define HOLDER_OPTIONS                                                                                       \
    {"grace", "DURATION", "How long COMMAND may take to stop while its grant is still renewed "              \
                          "(default: 10s, and no limit after a signal to this process)", true},              \
    {"check-start-period", "DURATION", "Time for COMMAND to pass its first health check (default and "       \
                                       "minimum: one TTL)", true},                                           \
    HEALTH_CHECK_OPTIONS, PIPE_OPTION
/* clang-format on */

struct hold {
    struct usage usage;
    const char *noun;           /* used in messages, such as "the lock" */
    const char *path;           /* path prefix, such as "/v1/locks/" */
    const char *acquire_action; /* last segment of the request path, such as "acquire" */
    const char *release_action;
    bool yields;              /* the holder obeys a request to yield */
    bool stops_leftovers;     /* see struct run */
    bool takes_meta;          /* the request has a `meta` parameter, which other clients can read */
    const char *fail_action;  /* replaces release_action if the command failed; NULL: always release */
    const char *settled_code; /* error code that means there is nothing to do, or NULL */
    /* The object and the field that name the current holder in a rejection, such as {"holder", "owner"}.
     * The second string is also the name of the option and of the request parameter. */
    const char *holder[2];
};

int hold_command(const struct hold *hold, int argc, char **argv);

#endif
