/* The questions of calls that need the newest state: linearizable reads, queries that only the leader can run, and
 * access checks. A confirmed read continues in reads.h. */
#ifndef COORDD_NODE_REQUEST_READS_QUESTION_READ_H
#define COORDD_NODE_REQUEST_READS_QUESTION_READ_H

#include "coordd/node/request/reads/question.h"

struct forwarding {
    size_t response_bytes; /* The size of the leader's recent responses to queries; 0 if unknown. */
};

void question_read_add(struct node *node, struct call *call);
/* Returns false if the response belongs to no forwarded query. */
bool question_read_receive(struct node *node, const struct wire_answer *wire);

#endif
