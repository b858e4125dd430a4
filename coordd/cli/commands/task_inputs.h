/* Fetches the results of dependencies that did not fit into the response to a claim. */
#ifndef COORDD_CLI_TASK_INPUTS_H
#define COORDD_CLI_TASK_INPUTS_H

#include "coordd/cli/supervision/lease.h"

enum { TASK_INPUTS_ERROR_SIZE = 1280 };

/* INPUTS_REJECTED means that a retry will not help. */
enum inputs_outcome { INPUTS_WHOLE, INPUTS_REJECTED, INPUTS_UNAVAILABLE };

/* Appends the JSON of a claimed task to `out`, with the omitted results filled in. The client's poll hook must renew
 * the lease meanwhile. A failure sets `error`, and so does an input that a node of 0.10.0 may have omitted. */
enum inputs_outcome task_inputs_fetch(struct client *client, const struct client_lease *lease,
                                      struct slice task, struct buffer *out,
                                      char error[TASK_INPUTS_ERROR_SIZE]);

#endif
