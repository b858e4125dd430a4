/* The questions that renew the leases of this node's clients, and its session. They follow steps 2 and 3 in
 * lib/coord/lease/README.md, and their conditions are checked again after the round. */
#ifndef COORDD_NODE_REQUEST_READS_QUESTION_RENEWAL_H
#define COORDD_NODE_REQUEST_READS_QUESTION_RENEWAL_H

#include "coordd/node/request/reads/question.h"

struct delegating {
    uint64_t until_ms; /* Until then, renewals are delegated from the start. */
};

extern const struct question_kind session_question;

void question_renewal_add(struct node *node, struct call *call);
void question_renewal_add_session(struct node *node);
void question_renewal_receive(struct node *node, const struct wire_renewed *wire);

#endif
