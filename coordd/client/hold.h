/* What `lock`, `elect` and `once` have in common: they wait for something that one at a time holds, and run a
 * command while they do. */
#ifndef COORDD_CLIENT_HOLD_H
#define COORDD_CLIENT_HOLD_H

#include "coordd/client/cli_args.h"

struct hold {
    struct usage usage;
    const char *noun;           /* "the lock" */
    const char *path;           /* "/v1/locks/" */
    const char *acquire_action; /* "acquire", "release": the last part of its requests */
    const char *release_action;
    const char *fail_action;  /* in its place, when the command was not successful; NULL: the same */
    const char *settled_code; /* the code of a refusal that means there is nothing to do; NULL: none does */
    const char *holder[2];    /* where a refusal tells who has it; the second one is the parameter, too */
};

int hold_command(const struct hold *hold, int argc, char **argv);

#endif
