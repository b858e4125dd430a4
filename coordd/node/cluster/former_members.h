/* The members that a recovery has dropped, and that have not joined again. The cluster dials them and tells them that it
 * knows their names, so that they do not start a second cluster. A member that an operator removes is not among them.
 *
 * `coordd recover` creates the list. Members announce it to each other, and each keeps it in a file. It is not in the
 * log, so it works at every feature level, and a backup does not contain it. */
#ifndef COORDD_NODE_CLUSTER_FORMER_MEMBERS_H
#define COORDD_NODE_CLUSTER_FORMER_MEMBERS_H

#include "raft/raft.h"

#define FORMER_MEMBERS_FILE "former-members"

struct node;
struct symptom_report;

struct former_members {
    struct raft_config list; /* They appear as observers, with IDs that no node has. */
    uint64_t changes;
};

static inline bool former_members_has_id(uint64_t node)
{
    return node >= UINT64_MAX - RAFT_MEMBERS_MAX;
}

/* Adds all members of `config` except `self` to the file of a stopped node. Returns 0 or a negative errno. */
int former_members_record(const char *data_dir, const struct raft_config *config, const char *self);

void former_members_open(struct node *node);
/* Adopts the lists of the other members, drops the nodes that have joined, and announces the result. */
void former_members_tick(struct node *node, struct symptom_report *report);
/* Returns the current or else the former member with that name, or NULL. */
const struct raft_member *former_members_look_up(const struct node *node, const char *name);
/* Adds the former members to a configuration, as far as they fit. */
void former_members_append(const struct node *node, struct raft_config *config);

#endif
