/* The bounded resource `leases`. Only the leader has deadlines in memory, so it rejects the commands of all nodes. */
#ifndef COORDD_NODE_LEADER_LEASE_CAPACITY_H
#define COORDD_NODE_LEADER_LEASE_CAPACITY_H

#include "coord/operation.h"

struct node;
struct symptom_report;

/* Lowers the limit of the resource `leases` if the memory could end before it is reached. */
void lease_capacity_open(void);
/* Counts the leases in memory. The memory of group members counts as further leases. */
size_t lease_capacity_used(const struct node *node);
/* Returns true if the leader is full and the command may create a lease. */
bool lease_capacity_rejects(const struct node *node, const struct operation *operation, const void *args);
/* Warns when the leader is three quarters full. */
void lease_capacity_report(struct node *node, struct symptom_report *report);

#endif
