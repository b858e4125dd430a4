/* The leader module: becoming the leader, stepping down, and noticing which other node leads. */
#ifndef COORDD_NODE_LEADER_LEADERSHIP_H
#define COORDD_NODE_LEADER_LEADERSHIP_H

#include "coordd/node/leader/awaited.h"
#include "coordd/node/leader/contacts.h"
#include "coordd/node/leader/deferred_work.h"
#include "coordd/node/leader/dormancy.h"
#include "coordd/node/leader/expiry.h"
#include "coordd/node/leader/leader_tasks.h"
#include "coordd/node/leader/observations.h"
#include "coordd/node/leader/succession.h"
#include "coordd/node/leader/zone_updates.h"
#include "raft/raft.h"

struct node;

/* The last time that this node started an election. It goes into the journal if the node wins. */
struct last_election {
    const char *reason; /* NULL if there was none, or if the node has led since. */
    uint64_t leader;    /* The previous leader, or 0. */
    uint64_t silent_ms; /* How long that leader had been unreachable. */
};

struct leadership {
    uint64_t term;                   /* The term in which this node serves as the leader, or 0. */
    uint64_t unknown_since_ms;       /* Since when no leader has been known; 0 if one is. */
    uint64_t seen_leader, seen_term; /* The previous Raft status, to detect changes. */
    uint64_t changed_ms;             /* When seen_leader or seen_term last changed. */
    uint64_t elected_ms;             /* When this node last won an election. */
    enum raft_role seen_role;
    uint64_t exited_leader; /* A leader whose process has ended; 0 once a leader is known again. */
    struct last_election last_election;

    struct succession succession;
    struct leader_tasks tasks;
    struct expiry expiry;
    struct awaited awaited;
    struct dormancy dormancy;
    struct observations observations;
    struct deferred_work deferred;
    struct zone_updates zone_updates;
    struct contacts contacts;
};

void leadership_open(struct node *node);
/* Reads the Raft status, and takes up or gives up the leader's work accordingly. */
void leadership_refresh(struct node *node);
/* Called when the process of another node has ended. If that was the leader, the election starts early. */
void leadership_peer_exited(struct node *node, uint64_t from);

#endif
