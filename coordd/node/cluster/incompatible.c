/* See incompatible.h. */
#include "coordd/node/cluster/incompatible.h"

#include "coordd/node/context.h"

#include <stdio.h>

void incompatible_note(void *context, const char *name, const char *why)
{
    struct node *node = context;
    struct incompatible *incompatible = &node->cluster.incompatible;
    struct raft_config *known = &incompatible->known;
    snprintf(incompatible->name, sizeof incompatible->name, "%s", name);
    snprintf(incompatible->why, sizeof incompatible->why, "%s", why);
    incompatible->at_ms = node->now_ms;
    for (size_t i = 0; i < known->member_count; i++)
        if (strcmp(known->members[i].name, name) == 0) return;
    if (known->member_count < RAFT_MEMBERS_MAX)
        snprintf(known->members[known->member_count++].name, RAFT_NAME_SIZE, "%s", name);
}
