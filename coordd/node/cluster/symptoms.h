/* Exchanges the members' symptoms (coord/primitive/diagnosis/symptom.h), so that all nodes give the same diagnosis. */
#ifndef COORDD_NODE_CLUSTER_SYMPTOMS_H
#define COORDD_NODE_CLUSTER_SYMPTOMS_H

#include "coord/primitive/diagnosis/symptom.h"
#include "coordd/node/wire.h"
#include "raft/raft.h"

struct node;

struct member_symptoms {
    uint64_t node, received_ms;
    struct buffer report, counts;
};

/* A struct of zeroes is ready for use. */
struct symptoms {
    struct buffer of_process; /* The main thread's report. A mutex in symptoms.c guards it. */
    _Atomic bool shares_cluster_secret;
    struct member_symptoms members[RAFT_MEMBERS_MAX];
};

/* Returns the main thread's report, to which the caller adds the node's symptoms. It is valid for this turn. */
struct symptom_report symptoms_begin(struct node *node);
/* Stores this node's report, and sends it to all members. */
void symptoms_publish(struct node *node, const struct symptom_report *report);
void symptoms_receive(struct node *node, uint64_t from, const struct wire_symptoms *wire);
/* Returns a member's encoded report for this turn. It is empty if there is no recent one. */
struct slice symptoms_of(struct node *node, uint64_t id);
/* The same for the last report of any age. Returns false if the member has never reported. */
bool symptoms_last_of(struct node *node, uint64_t id, struct slice *report);
/* Replaces a follower's counts with the leader's if it has them, because only the leader knows which members lag. */
void symptoms_adopt_counts(const struct node *node, uint64_t counts[FINDING_CODES]);
void symptoms_free(struct node *node);

#endif
