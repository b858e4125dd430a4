/* Judges a leader by what becomes of the writes.
 *
 * Each member reports whether its writes are hindered or stalled, and the leader is in doubt if that lasts. The links
 * between the followers are idle, so their rates are unknown. The followers therefore exchange echoes of growing size.
 * If every quorum of the leader includes a voter that is stalled or has a slow link to it, a voter that reaches a
 * quorum much faster without the leader should lead (leader/succession.h). */
#ifndef COORDD_NODE_CLUSTER_FITNESS_H
#define COORDD_NODE_CLUSTER_FITNESS_H

#include "coordd/node/wire.h"
#include "raft/raft.h"

struct node;

enum fitness_state {
    FITNESS_FIT,       /* This node does not lead, or no writes suffer. */
    FITNESS_SUFFERING, /* Writes suffer, which may be a brief congestion. */
    FITNESS_IN_DOUBT   /* Writes have kept suffering, so the followers test their links. */
};

/* A struct of zeroes is idle. */
struct fitness {
    enum fitness_state state;
    uint64_t fit_ms;                   /* The last check that began in FITNESS_FIT. */
    uint64_t check_ms;                 /* When the next check is due. */
    uint64_t stalled_ms;               /* When the links of this leader last carried no writes, or 0. */
    uint64_t echo_term, echo_until_ms; /* The results of the echoes count in that term, until that time. */
    struct echo {
        uint64_t to, sent_ms;
        uint64_t bytes;       /* The size of the echo in flight, or 0 when the result is final. */
        uint64_t bytes_per_s; /* The final result. */
    } echoes[RAFT_MEMBERS_MAX];
};

/* Returns the next state. Writes suffer if this node leads and a member reports them as hindered or stalled. */
enum fitness_state fitness_decide(bool writes_suffer, uint64_t since_fit_ms);
void fitness_tick(struct node *node);
struct wire_report fitness_report(const struct node *node);
void fitness_receive_echo(struct node *node, uint64_t from, const struct wire_echo *wire);
/* Whether the echoes of a voter have reached a quorum at far more than that rate. */
bool fitness_exceeds(const struct node *node, uint64_t voter, uint64_t bytes_per_s);
/* Whether this leader is in doubt, and the voter has shown that it would do much better. */
bool fitness_prefers(const struct node *node, uint64_t voter);
/* Whether this node led a moment ago, and its links carried no writes. They will do no better now. */
bool fitness_links_have_stalled(const struct node *node);
/* Whether a voter has recently proved unfit, or the diagnosis reports that it keeps crashing, pausing or losing its quorum. */
bool fitness_is_unstable(const struct node *node, uint64_t voter);

#endif
