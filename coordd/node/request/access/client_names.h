/* Reports to the peer port which certificates belong to clients, for clusters in which one CA issues both
 * client and peer certificates. */
#ifndef COORDD_NODE_REQUEST_ACCESS_CLIENT_NAMES_H
#define COORDD_NODE_REQUEST_ACCESS_CLIENT_NAMES_H

#include <stdbool.h>

/* Whether access control restricts the certificate with this name: the policy cert:NAME exists and does not
 * allow operating the cluster. `context` is the struct node. Only the node thread may call this. */
bool client_names_has(void *context, const char *name);

#endif
