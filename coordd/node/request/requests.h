/* The entry point for the calls and notices of the API threads. It routes each one to the code that serves
 * it. */
#ifndef COORDD_NODE_REQUEST_REQUESTS_H
#define COORDD_NODE_REQUEST_REQUESTS_H

#include "api/call/mailbox.h"

struct node;

/* Handles the notices, except those about disconnected clients. It returns those, and the caller passes them
 * to requests_gone after the calls, because a client may disconnect in the turn in which its call arrives. */
struct notice_chain requests_notices(struct node *node, struct notice_chain notices);
void requests_calls(struct node *node, struct call_chain calls);
void requests_gone(struct node *node, struct notice_chain gone);
/* Runs reads again whose wait for a change has ended. */
void requests_rerun_reads(struct node *node, struct call_chain calls);
/* Runs the reads that are ready, and creates the questions that they or their responses still need. */
void requests_serve_reads(struct node *node);
/* Submits the calls of postponed.h again. */
void requests_retry_postponed(struct node *node);
/* Rejects the calls that have waited too long for a leader, a session or a quorum, and ends the
 * waits and streams that this node can no longer serve. */
void requests_reject_overdue(struct node *node);

/* Requests or renews this node's session when that is due. */
void requests_keep_session(struct node *node);
/* Proposes the end of the waits that have timed out or whose clients have disconnected. */
void requests_propose_cancels(struct node *node);

#endif
