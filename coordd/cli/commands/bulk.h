/* Completes a bulk operation of `coordd call`, such as queue.purge, of which one request does only a part. */
#ifndef COORDD_CLI_BULK_H
#define COORDD_CLI_BULK_H

#include "coord/operation.h"
#include "coordd/cli/cli_args.h"

/* Returns true for a write that responds with `more` until it is done. */
bool bulk_is_operation(const struct operation *operation);
/* Like client_send, but repeats the request until the operation is done, or has reached the request's `limit`.
 * After a success, `response` is the last one, with the counts of all. */
bool bulk_send(const struct cli_args *args, struct client *client, const struct operation *operation,
               const struct request *first, struct response *response);
/* Returns true, after a message, if the totals in `response` include items that were selected but not processed. */
bool bulk_report_kept(const struct cli_args *args, const struct operation *operation,
                      const struct response *response);

#endif
