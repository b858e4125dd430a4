/* Decides whether the cluster can still elect a leader and write after a member stops or changes its role. These
 * functions are pure; quorum_facts.h collects their input. A set of members has one bit for each position in the
 * configuration. */
#ifndef COORDD_NODE_CLUSTER_QUORUM_H
#define COORDD_NODE_CLUSTER_QUORUM_H

#include "base/arena.h"
#include "raft/raft.h"

/* The graver problems come last. */
enum member_problem {
    PROBLEM_NONE,
    PROBLEM_FULL,
    PROBLEM_BEHIND,
    PROBLEM_NEEDS_SNAPSHOT,
    PROBLEM_SNAPSHOT_FAILED,
    PROBLEM_STOPPING,
    PROBLEM_SILENT
};

struct quorum_member {
    enum member_problem problem, problem_now; /* See quorum_problem and quorum_problem_now. */
    bool responded; /* It has acknowledged the request's read round, so it did not hang before the request. */
    bool lost;      /* It has been disconnected for longer than a brief interruption. */
    unsigned unreached; /* The members to which it reports that it has no link. */
};

/* What the leader knows. */
struct quorum_facts {
    struct raft_config config;
    struct quorum_member members[RAFT_MEMBERS_MAX];
    uint64_t leader;
    uint64_t settling_ms; /* How much longer clients may be reconnecting (settling.h). */
    bool leader_full;
    bool confirmed;          /* A quorum has acknowledged the request's read round. */
    bool committed, applied; /* These describe the configuration. */
};

enum quorum_question { QUORUM_STOP, QUORUM_REMOVE, QUORUM_PROMOTE, QUORUM_TRANSFER };

enum quorum_verdict {
    QUORUM_SAFE,
    QUORUM_IN_DOUBT, /* More acknowledgments of the read round are needed to tell. */
    QUORUM_AT_RISK,
    QUORUM_INELIGIBLE /* The member's own problem prevents its new role. */
};

/* `subject` is the position of the member. To stop or remove a member that does not vote is always safe. */
enum quorum_verdict quorum_decide(const struct quorum_facts *facts, enum quorum_question question,
                                  size_t subject);
/* Gives the reason for that verdict. */
struct slice quorum_explain(const struct quorum_facts *facts, enum quorum_question question, size_t subject,
                            struct arena *arena);
/* Returns a phrase that can follow the member's name, or "" for PROBLEM_NONE. */
const char *quorum_problem_text(enum member_problem problem);

#endif
