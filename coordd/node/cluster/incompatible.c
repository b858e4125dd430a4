/* See incompatible.h. */
#include "coordd/node/cluster/incompatible.h"

#include "coordd/node/context.h"

#include <stdio.h>

void incompatible_note(void *context, const char *name, const char *why)
{
    struct node *node = context;
    struct incompatible *incompatible = &node->cluster.incompatible;
    snprintf(incompatible->name, sizeof incompatible->name, "%s", name);
    snprintf(incompatible->why, sizeof incompatible->why, "%s", why);
    incompatible->until_ms = node->now_ms + PEERS_REDIAL_MS;
}

const struct incompatible *incompatible_member(const struct node *node)
{
    return node->now_ms < node->cluster.incompatible.until_ms ? &node->cluster.incompatible : NULL;
}
