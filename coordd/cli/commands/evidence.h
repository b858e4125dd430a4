/* The part of `coordd doctor` that shows facts instead of problems. A distant member, a busy client or a lock with
 * waiters can be intended, so only the reader can tell whether it explains an incident. */
#ifndef COORDD_CLI_COMMANDS_EVIDENCE_H
#define COORDD_CLI_COMMANDS_EVIDENCE_H

#include "coordd/cli/http/client.h"

/* `status` is the response to GET /v1/cluster. What the node cannot provide, or the caller may not read, is left out. */
void evidence_print(struct client *client, const struct response *status);

#endif
