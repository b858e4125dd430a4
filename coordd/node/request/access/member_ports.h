/* Exchanges the protection of the members' ports, because an access gap can also lie between two members. */
#ifndef COORDD_NODE_REQUEST_ACCESS_MEMBER_PORTS_H
#define COORDD_NODE_REQUEST_ACCESS_MEMBER_PORTS_H

#include "coord/gap/access_gap.h"
#include "coord/primitive/diagnosis/symptom.h"

struct node;

void member_ports_announce(struct node *node, struct symptom_report *report);
/* Sets facts->elsewhere. A member's protection still counts while that member is down. Returns true if every other
 * member has reported. */
bool member_ports_collect(struct node *node, struct access_facts *facts);

#endif
