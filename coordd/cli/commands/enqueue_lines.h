/* coordd enqueue --lines: adds one task for each line of standard input, with one batch in memory. */
#ifndef COORDD_CLI_ENQUEUE_LINES_H
#define COORDD_CLI_ENQUEUE_LINES_H

#include "coordd/cli/cli_args.h"

/* Returns the exit code. The added tasks are always the first lines, so a user can resume after a failure. */
int enqueue_lines(struct client *client, const struct cli_args *args);

#endif
