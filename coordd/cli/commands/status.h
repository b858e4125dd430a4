/* Fetches and prints the cluster status, for the commands `status`, `top` and `doctor`. */
#ifndef COORDD_CLI_STATUS_H
#define COORDD_CLI_STATUS_H

#include "coordd/cli/http/client.h"

#include <stdio.h>

enum status_detail {
    STATUS_BRIEF, /* only the most urgent problems */
    STATUS_ADVICE /* all problems, with what to do */
};

bool status_fetch(struct client *client, struct response *response);
void status_write(FILE *out, struct client *client, const struct response *response,
                  enum status_detail detail);

#endif
