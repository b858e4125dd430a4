/* The leader proposes entries for the work that the state machine has left for later: deferred work, which
 * is done in pieces, and timers. */
#ifndef COORDD_NODE_LEADER_DEFERRED_WORK_H
#define COORDD_NODE_LEADER_DEFERRED_WORK_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct node;

/* Caches which work is pending in the state store. It stays valid until another entry is applied. */
struct leader_work {
    bool known, deferred;
    uint64_t applied, timer_ms;
};

struct deferred_work {
    struct leader_work work;
    size_t in_flight;                 /* Entries for deferred work that are proposed but not yet applied. */
    size_t burst;                     /* How many of them the next turn proposes. */
    uint64_t spent_ms;                /* The time spent on applying the last burst. */
    uint64_t timer_index, timer_term; /* The newest entry that was proposed for timers. */
};

/* Call this at startup and when the node becomes the leader. */
void deferred_work_reset(struct node *node);
/* Whether deferred_work_propose would propose an entry now. */
bool deferred_work_is_due(struct node *node);
void deferred_work_propose(struct node *node);
/* applying.c calls these two for each entry of deferred work. */
void deferred_work_took(struct node *node, uint64_t ms);
void deferred_work_applied(struct node *node);

/* Returns the time until the first timer, or UINT64_MAX if there is none or its entry is in flight. */
uint64_t deferred_work_timer_in_ms(struct node *node);
void deferred_work_propose_timers(struct node *node);

#endif
