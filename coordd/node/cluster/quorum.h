/* Decides on the leader which members a quorum can rely on: those that respond, are caught up and can write. */
#ifndef COORDD_NODE_CLUSTER_QUORUM_H
#define COORDD_NODE_CLUSTER_QUORUM_H

#include "raft/raft.h"

struct node;

/* A struct of zeroes is ready for use. */
struct quorum {
    uint64_t due_index;               /* What was committed one to two election timeouts ago. */
    uint64_t sample_index, sample_ms; /* The next due_index, and when it was read. */
};

/* The graver problems come last. */
enum member_problem {
    PROBLEM_NONE,
    PROBLEM_FULL,
    PROBLEM_BEHIND,
    PROBLEM_NEEDS_SNAPSHOT,
    PROBLEM_SNAPSHOT_FAILED,
    PROBLEM_SILENT
};

enum quorum_verdict {
    QUORUM_SAFE,
    QUORUM_IN_DOUBT, /* More acknowledgments of the read round are needed to tell. */
    QUORUM_AT_RISK
};

#define QUORUM_NO_ROUND UINT64_MAX /* No read round has begun, so no other member has acknowledged it. */

void quorum_tick(struct node *node);
/* A member is silent only after an election timeout, so a brief reconnection is not reported as an outage. */
enum member_problem quorum_problem(const struct node *node, uint64_t id);
/* Also counts a member as silent as soon as it disconnects. Use this before relying on the member. */
enum member_problem quorum_problem_now(const struct node *node, uint64_t id);
/* Returns a phrase that can follow the member's name, or "" for PROBLEM_NONE. */
const char *quorum_problem_text(enum member_problem problem);
/* Whether the member has acknowledged the read round. A member that hangs can show no problem for an election
 * timeout, but it fails this check at once. */
bool quorum_member_responded(const struct node *node, uint64_t id, uint64_t round);
/* Whether the other voters of `config` form its quorum when the voter `leaving` stops. */
enum quorum_verdict quorum_after_stop(const struct node *node, const struct raft_config *config,
                                      uint64_t leaving, uint64_t round);
/* The same for `next`, which lacks that voter. It is never QUORUM_AT_RISK if that voter is behind or silent. */
enum quorum_verdict quorum_after_removal(const struct node *node, const struct raft_config *next,
                                         uint64_t leaving, uint64_t round);
/* Says how many voters would be left, and why the others do not count. The text is valid for this turn, and a zero
 * byte follows it. */
struct slice quorum_explain(struct node *node, const struct raft_config *config, uint64_t leaving);
/* Whether the member can store at least what this node can, so that a quorum may depend on it. */
bool quorum_may_promote(const struct node *node, uint64_t id);

#endif
