/* The operations that this node neither proposes nor reads. It still applies every entry, so members with different
 * suspensions cannot diverge. coordd/process/suspending.h decides what is suspended. */
#ifndef COORDD_NODE_REQUEST_WRITES_SUSPENSION_H
#define COORDD_NODE_REQUEST_WRITES_SUSPENSION_H

#include "coord/operation_set.h"

#define SUSPENDED_AT_LEADER_DETAIL "the Raft leader has suspended an operation of this request"

struct call;
struct node;
struct symptom_report;

struct suspension_causes {
    struct operation_set configured; /* The value of --suspend. */
    struct operation_set
        crashed; /* Reads in which the node has crashed. A command means its read-only form. */
};

/* A struct of zeroes suspends nothing. */
struct suspension {
    struct suspension_causes *_Atomic next; /* The causes that the next turn adopts, or NULL. */
    struct suspension_causes causes;
    struct operation_set operations; /* These are suspended in every form. */
};

/* Takes a copy of the causes, which applies to all calls that arrive afterwards. Any thread may call this. */
void suspension_replace(struct node *node, const struct suspension_causes *causes);
void suspension_begin_turn(struct node *node);

/* Whether the operation, or one that its arguments contain, is suspended. `args` may be NULL if they cannot contain any. */
bool suspension_covers(const struct node *node, const struct operation *operation, const void *args);
/* Returns the detail of the error if the call is suspended, and otherwise NULL. */
const char *suspension_of_call(const struct node *node, struct call *call);
void suspension_report(struct node *node, struct symptom_report *report);
void suspension_free(struct node *node);

#endif
