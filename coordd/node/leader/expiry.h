/* The leader expires leases (step 4 of lib/coord/lease/README.md):
 *
 * 1. A lease falls due.
 * 2. A barrier drains the calls that the API threads have already received, since one may be a renewal.
 * 3. A quorum confirms a read round that began after the barrier.
 * 4. Only then does the leader propose the expiry.
 *
 * A backlog is ended in the order of lease_rank.h, and is interrupted for new rounds that cover the higher ranks. */
#ifndef COORDD_NODE_LEADER_EXPIRY_H
#define COORDD_NODE_LEADER_EXPIRY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct node;

enum {
    EXPIRY_ATTACHMENT_WORK = 3, /* Releasing a lock or a member costs as much as ending this many leases. */
    EXPIRY_PACE_MS = 1 /* The pause between the entries of a large batch, which lets other writes in. */
};

enum expiry_stage { EXPIRY_IDLE, EXPIRY_DRAINING, EXPIRY_CONFIRMING, EXPIRY_READY };

struct expiry {
    enum expiry_stage stage;
    uint64_t by_ms;     /* The batch covers the leases that were due by this time. */
    uint64_t number;    /* Identifies the barrier. */
    size_t awaited;     /* The number of API threads that have not passed the barrier yet. */
    uint64_t round;     /* The read round that must be confirmed. */
    uint64_t index;     /* The newest proposed entry. The next one waits until this one is applied. */
    uint64_t after_ms;  /* The earliest time for the next entry. */
    size_t entries;     /* How many entries have followed the confirmed round. */
    bool grants_remain; /* The newest entry has left grants that were due. */
};

void expiry_tick(struct node *node);
/* Returns when expiry_tick has work: 0 for immediately, UINT64_MAX if it waits for an event. */
uint64_t expiry_next_ms(struct node *node);
void expiry_barrier_passed(struct node *node, uint64_t number);
void expiry_round_confirmed(struct node *node, uint64_t round);
/* Abandons the current batch. Leases that are still due start again with a new barrier. */
void expiry_cancel(struct node *node);
void expiry_stop_leading(struct node *node);
/* Checkpoints in the log which leases are not being renewed, and which are being renewed again (step 7). */
void expiry_propose_silences(struct node *node);
/* Returns how much work one entry may hold, counted in leases without attachments. */
size_t expiry_entry_work(const struct node *node);

#endif
