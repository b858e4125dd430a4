/* Checks that a run has exactly one cluster, however often and wherever cluster.init arrives, and that a node
 * creates it only while a request to its process is open. The new clusters of world/anew.c are exempt. */
#ifndef COORDD_TESTS_SIM_JUDGES_JUDGE_CREATION_H
#define COORDD_TESTS_SIM_JUDGES_JUDGE_CREATION_H

#include "tests/sim/sim.h"

struct cluster_initialized;

/* The node has taken these calls from its mailbox. */
void judge_creation_calls(const struct sim_node *sim, struct call_chain calls);
/* The node is about to write the log of a new cluster. A crash can still prevent that. */
void judge_creation_attempt(const struct sim_node *sim);
/* The node has opened or received a log. The first one defines the cluster and its first index. */
void judge_creation_log(const struct sim_node *sim, uint64_t cluster, uint64_t base_index);
void judge_creation_response(const struct sim_node *sim, const struct cluster_initialized *result);

bool judge_creation_has_cluster(void);
bool judge_creation_is_creator(const struct sim_node *sim);

#endif
