/* Builds the JSON of a task from a payload and the options of `coordd enqueue`. */
#ifndef COORDD_CLI_TASK_BODY_H
#define COORDD_CLI_TASK_BODY_H

#include "coordd/cli/cli_args.h"

/* Appends one task. If the payload is invalid, it prints an error and returns false. `line` is the number of the
 * payload's line for that error, or 0. */
bool task_body_add(struct buffer *out, const struct cli_args *args, struct slice payload, size_t line);
/* Enqueues a task or an array of tasks, like client_send. */
bool task_body_send(struct client *client, const struct cli_args *args, struct slice body,
                    struct response *response);

#endif
