/* The steps of a turn for the calls that need the leader but no log entry: linearizable reads, renewals and
 * responses that lack TTLs. Each becomes a question (question.h). */
#ifndef COORDD_NODE_REQUEST_READ_INDEX_H
#define COORDD_NODE_REQUEST_READ_INDEX_H

#include "api/call/mailbox.h"

struct node;

void read_index_add_call(struct node *node, struct call *call);
/* Takes what reads_serve has left: its result, and the responses that lack TTLs. */
void read_index_add_calls(struct node *node, struct call_chain calls);
/* Opens read rounds, or sends questions to the leader. Call it before the Raft output is taken. */
void read_index_send(struct node *node);
/* Serves or queues every question that is ready. Call it after applying entries. */
void read_index_respond(struct node *node);
/* Rejects the calls that have waited too long, or all calls. Returns true if one of them was a hold stream
 * whose command has run. The node's session may then hold a grant that no stream will release. */
bool read_index_reject(struct node *node, enum outcome outcome, const char *detail, bool all);

#endif
