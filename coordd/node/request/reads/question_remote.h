/* The leader's side of the followers' questions. A node that does not lead ignores these frames. */
#ifndef COORDD_NODE_REQUEST_READS_QUESTION_REMOTE_H
#define COORDD_NODE_REQUEST_READS_QUESTION_REMOTE_H

#include "coordd/node/request/reads/question.h"

void question_remote_leases(struct node *node, uint64_t from, const struct wire_read_index *wire);
void question_remote_renewal(struct node *node, uint64_t from, const struct wire_renew *wire);
void question_remote_query(struct node *node, uint64_t from, const struct operation *operation,
                           const struct wire_call *wire);

#endif
