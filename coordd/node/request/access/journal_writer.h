/* Writes this node's events to the journal (coord/journal/journal.h). */
#ifndef COORDD_NODE_REQUEST_ACCESS_JOURNAL_WRITER_H
#define COORDD_NODE_REQUEST_ACCESS_JOURNAL_WRITER_H

#include "api/call/mailbox.h"
#include "coord/journal/journal.h"
#include "raft/raft.h"

struct node;

struct journal_writer {
    uint64_t period_ms, count; /* The start of the current period and its events, for the rate limit. */
    bool removing_self;        /* True during journal_writer_self_removal. */
};

/* `reason` is a machine-readable word. */
void journal_writer_add(struct node *node, enum journal_kind kind, const char *reason, struct slice detail);
/* Records which client ran an operation on the cluster, and why. */
void journal_writer_action(struct node *node, const struct call *call);
/* On the leader, records the membership changes of an applied entry. */
void journal_writer_members(struct node *node, const struct raft_entry *entry);
/* Called when the leader has proposed its own removal. It cannot propose once that is committed, so the
 * events are appended directly after the change. `call` is NULL unless a client of this node made the
 * request. */
void journal_writer_self_removal(struct node *node, const struct raft_member *self, const struct call *call);

#endif
