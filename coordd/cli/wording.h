/* Rewords the error messages of a node, which are written for HTTP clients, for a user of the command line. */
#ifndef COORDD_CLI_WORDING_H
#define COORDD_CLI_WORDING_H

#include "coordd/cli/cli_args.h"

/* Writes the `detail` of an error response, without advice that only an HTTP client can follow. */
void wording_detail(const struct response *response, char *detail, size_t detail_size);
/* Appends response->reason, with the command's options in place of the API's parameters. */
void wording_with_options(const struct cli_args *args, const struct response *response, struct buffer *out);

#endif
