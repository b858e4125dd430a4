/* Decides the doubts about settings (api/call/doubt.h), so that a program can keep declaring what it has stored. */
#ifndef COORDD_NODE_REQUEST_DOUBTS_H
#define COORDD_NODE_REQUEST_DOUBTS_H

#include "api/call/mailbox.h"

struct node;

/* Responds with an error and returns true if the call's doubtful input would change a setting. Call it after a read
 * round and the access check. */
bool doubts_reject(struct node *node, struct call *call);

#endif
