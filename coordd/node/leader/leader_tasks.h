/* Runs the tasks for which a leader proposes entries without a request from a client. */
#ifndef COORDD_NODE_LEADER_LEADER_TASKS_H
#define COORDD_NODE_LEADER_LEADER_TASKS_H

#include <stdint.h>

struct node;

struct leader_tasks {
    uint64_t term, round, index; /* The tasks receive this confirmed round once this entry is applied. */
    uint64_t noted_ms;           /* When the round was found to be confirmed. */
};

/* Call this in each turn. It does nothing on a follower. */
void leader_tasks_propose(struct node *node);
/* Passes the newest confirmed read round to the tasks that wait for one. Call it after questions_serve, so
 * that every renewal which arrived before that round has taken effect. */
void leader_tasks_confirmed(struct node *node);

#endif
