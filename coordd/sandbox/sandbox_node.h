/* The node of a sandbox, which is stopped and replaced while the API threads keep running. */
#ifndef COORDD_SANDBOX_SANDBOX_NODE_H
#define COORDD_SANDBOX_SANDBOX_NODE_H

#include "api/api.h"
#include "coordd/config/config.h"
#include "coordd/credentials/secret_set.h"
#include "coordd/node/node.h"

#include <limits.h>

struct sandbox_node {
    const struct config *config;
    const struct secret_set *admin;
    struct mailbox *mailbox;
    struct api *api;          /* NULL until the ports are open */
    struct node *node;        /* NULL during an outage */
    struct figures *figures;  /* They belong to the data, so they last through an outage. */
    char directory[PATH_MAX]; /* "" if there is no data */
};

/* Opens the node, with a new directory if there is no data. Logs the cause of a failure. */
bool sandbox_node_start(struct sandbox_node *sandbox);
/* Runs one turn of the node. During an outage, it waits briefly for requests and rejects them. */
void sandbox_node_turn(struct sandbox_node *sandbox);
/* Shuts the node down, if it is running. */
void sandbox_node_stop(struct sandbox_node *sandbox);
/* Stops the node and deletes its data. */
void sandbox_node_discard(struct sandbox_node *sandbox);

#endif
