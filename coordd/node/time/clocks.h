/* What the node knows of time: whose wall clock is right (wall_clocks.c), and what it makes of that for the
 * time of entries and the time of day (stamps.c); and how long leases hold when another one leads. */
#ifndef COORDD_NODE_TIME_CLOCKS_H
#define COORDD_NODE_TIME_CLOCKS_H

#include "base/buffer.h"

struct node;
struct peer_info;
struct wire_clock;
struct wire_remaining_ttls;

struct peer_clock {              /* of another node */
    uint64_t steady_ms, came_ms; /* its steady clock, by its newest word; when that came */
    uint64_t wall_ms, read_ms; /* what its wall clock said at read_ms of this node's steady one; 0: unknown */
    int64_t ahead_ms;          /* of the right clock */
    bool wrong;
};

struct own_clock {
    int64_t ahead_ms;  /* of the right clock */
    uint64_t right_ms; /* what the right clock says, since 1970, as this turn began */
    bool known;        /* most voters were heard lately, or never */
    bool heard_most;   /* ever */
    bool wrong;
    uint64_t leads_in, leave_ms; /* with a wrong clock: the term; when it is to hand over */
    uint64_t set_ms;             /* when the time of day was last set by this leader; 0: never */
};

/* wall_clocks.c */
void wall_clocks_report(const struct peer_info *other,
                        struct wire_clock *told); /* other NULL: not heard of */
void wall_clocks_receive(struct node *node, uint64_t from, const struct wire_clock *told);
void wall_clocks_refresh(struct node *node);            /* once a turn */
uint64_t wall_clocks_right_ms(const struct node *node); /* since 1970 */
void succession_check_clock(struct node *node);         /* as leader: hands over when its clock is wrong */

/* stamps.c */
uint64_t entry_time_now_ms(struct node *node); /* as leader: what an entry is stamped with */
uint64_t entry_time_next(struct node *node);   /* for the next entry: never less than before */
void entry_time_start_leading(struct node *node, uint64_t committed_ms); /* the newest that was committed */
void entry_time_follow(struct node *node, uint64_t stamp_ms); /* of an entry that was just applied */
void entry_time_propose_wall_time(struct node *node);         /* as leader: sets the time of day */
uint64_t entry_time_wall_ms(const struct node *node);         /* the cluster's, as far as this node knows */

/* handing_over.c: what leases have left, from a leader to the next */
struct lease_handoff {
    uint64_t told_last;       /* as leader: told, when that was the last entry; 0: not */
    uint64_t last, last_term; /* what was heard was said when that was the last entry */
    struct buffer lefts;      /* struct lease_silent_item; left_ms: when it is over, by this node's clock */
};
void lease_handoff_tick(struct node *node); /* right before the output */
void lease_handoff_receive(struct node *node, const struct wire_remaining_ttls *lefts);
void lease_handoff_start_leading(struct node *node); /* leases have just begun anew */
/* A renewal that a quorum has confirmed is not to be answered before the log says more. */
bool lease_handoff_delays_renewal(struct node *node, uint64_t lease, uint64_t came_ms);

#endif
