/* Reports whether this member's settings would let it start a second cluster after the loss of its disk. */
#ifndef COORDD_NODE_CLUSTER_BOOTSTRAP_RISK_H
#define COORDD_NODE_CLUSTER_BOOTSTRAP_RISK_H

struct node;
struct symptom_report;

void bootstrap_risk_report(struct node *node, struct symptom_report *report);

#endif
