/* The timestamps of log entries, which never decrease and never jump. entry_time.c explains how. */
#ifndef COORDD_NODE_TIME_ENTRY_TIME_H
#define COORDD_NODE_TIME_ENTRY_TIME_H

#include <stdbool.h>
#include <stdint.h>

struct node;

struct entry_time {
    uint64_t stamped_ms;   /* On the leader, the timestamp of the newest entry. */
    uint64_t paced_ms;     /* The entry time at paced_at_ms. */
    uint64_t paced_at_ms;  /* A time on the monotonic clock; 0 while the entry time is unknown. */
    uint64_t stamped_term; /* The last term in which this node put a timestamp on an entry. */
    bool paced_by_wall;    /* paced_ms came from the wall clock, and no committed entry has confirmed it. */
};

/* On the leader, returns the current entry time. */
uint64_t entry_time_now_ms(struct node *node);
/* Like entry_time_now_ms, but returns 0 while the entry time stands still because no clock is trusted yet. */
uint64_t entry_time_known_ms(struct node *node);
/* Returns the timestamp for the next entry, which is never lower than the previous one. */
uint64_t entry_time_next(struct node *node);
/* `committed_ms` is the timestamp of the newest committed entry. */
void entry_time_start_leading(struct node *node, uint64_t committed_ms);
/* On a follower, adjusts the time to an entry that was just applied. */
void entry_time_follow(struct node *node, uint64_t stamp_ms);
/* On a follower, lowers the time to `max_ms`, which the leader's time is known not to exceed. */
void entry_time_limit(struct node *node, uint64_t max_ms);
/* Only for `coordd sandbox`: lets the entry time jump forward. */
void entry_time_skip(struct node *node, uint64_t by_ms);
/* On the leader, returns how far the cluster's wall time must be set forward, or 0 if it is to be slewed. */
int64_t entry_time_step_ms(struct node *node);
/* Returns the cluster's wall time, as far as this node knows it. */
uint64_t entry_time_wall_ms(const struct node *node);

#endif
