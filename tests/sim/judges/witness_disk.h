/* Of the witness: what each node's disk must hold, by what its turns wrote. */
#ifndef COORDD_TESTS_SIM_JUDGES_WITNESS_DISK_H
#define COORDD_TESTS_SIM_JUDGES_WITNESS_DISK_H

#include "tests/sim/sim.h"

#include "raft/internal.h"

struct known_entry { /* of one index: what nodes had there */
    struct known_entry *next;
    uint64_t term;
    uint32_t chain;
    bool config;
};

struct peer_view {
    uint64_t id, match, round;
};

struct written {     /* what a turn wrote to the log */
    bool flushing;   /* beside the turns: until that is over */
    uint64_t number; /* of the write */
    bool save_hard;
    struct raft_hard hard;
    uint64_t first;
    size_t count, capacity;
    struct known_entry *entries; /* copies */
};

struct watched {
    /* what is on the node's disk */
    uint64_t base, last, term, vote, config_index;
    uint64_t installed; /* the index of the newest snapshot that it took */
    uint32_t *chains;   /* from the cluster's first entry on */
    size_t capacity;
    struct written written;
    bool cut_short; /* it ended in the middle of a turn: the disk may have lost, or gained, what was under way
                     */
    /* as of its last turn */
    bool running, blocked;
    enum raft_role role;
    uint64_t leader, heard_ms, commit, last_index, now_ms, lead_term, alone_ms;
    uint64_t gone;                         /* it was told since then that this one is; 0: of none */
    struct peer_view peers[NODES_MAX + 1]; /* of a leader: what it believes, by the peers' numbers */
    uint64_t arriving_ms[NODES_MAX + 1];   /* when it last received a part of a long frame from each */
};

struct place { /* of one index */
    struct known_entry *entries;
    uint32_t committed; /* chain, 0: not known yet */
};

extern struct watched watched[NODES_MAX + 1];

struct watched *watched_by(const struct sim_node *sim);
struct place *place_of(uint64_t index);

/* The chain that the node's disk holds at index; 0: none, or not known any more. */
uint32_t kept_chain(const struct watched *watch, uint64_t index);
/* A node has started: its disk must hold what it held. */
void disk_restarted(struct sim_node *sim, const struct raft *raft);
/* What an earlier turn wrote, once its flush is over. */
void disk_flushed(const struct sim_node *sim);
void disk_written(struct sim_node *sim, const struct raft *raft); /* by the newest turn */

#endif
