/* Fetches and prints the cluster status, for `coordd status` and `coordd top`. */
#ifndef COORDD_CLIENT_STATUS_H
#define COORDD_CLIENT_STATUS_H

#include "coordd/client/http/client.h"

#include <stdio.h>

bool status_fetch(struct client *client, struct response *response);
void status_write(FILE *out, struct client *client, const struct response *response);

#endif
