/* Writes the tar archive of `coordd doctor --bundle`, with one folder for each endpoint. */
#ifndef COORDD_CLI_BUNDLE_H
#define COORDD_CLI_BUNDLE_H

#include "coordd/cli/http/client.h"

#include <stdio.h>

struct bundle {
    FILE *file;
    unsigned nodes;
};

/* The file must not exist. This function and bundle_finish set errno if they fail. */
bool bundle_create(struct bundle *bundle, const char *path);
/* `status` is the node's response to GET /v1/cluster. The archive also records the requests that failed. */
void bundle_add_node(struct bundle *bundle, struct client *client, const struct response *status);
bool bundle_finish(struct bundle *bundle);

#endif
