/* Writes a turn's Raft output to the log, and flushes it in place or on a background thread. */
#ifndef COORDD_NODE_DISK_SAVING_H
#define COORDD_NODE_DISK_SAVING_H

#include "raft/raft.h"

struct node;

struct saving {
    struct raft_output output;    /* What Raft wants saved and sent in this turn. */
    bool blocked;                 /* The disk was full, and `output` is still to be saved. */
    bool flushing;                /* Raft is waiting for the last save, which is being flushed or held. */
    bool in_background;           /* A background flush is in progress. */
    uint64_t since_ms;            /* When the newest write ended. */
    uint64_t write_us;            /* The duration of that write, without a background flush. */
    size_t bytes;                 /* The size of its entries. */
    uint64_t proposed_bytes_seen; /* proposals.proposed_bytes at that write. */
    uint64_t flush_us;            /* The duration of the last flush, minus the time for writing its bytes. */
};

/* Sets the term and the vote that the log held at startup. */
void saving_start_at(struct node *node, struct raft_hard hard);
void saving_take_output(struct node *node);
/* Saves the output. Returns false if the disk is full. */
bool saving_turn(struct node *node);
/* Blocks on a background flush that has taken too long. Call it before the turn reads the clock, or the turn
 * would respond with times that have passed. */
void saving_wait(struct node *node);
/* Reports the save to Raft if its background flush has finished and it is not held. */
void saving_poll(struct node *node);
/* Whether Raft is waiting for a save that saving_poll would not report yet. */
bool saving_is_pending(const struct node *node);
uint64_t saving_next_ms(const struct node *node);

#endif
