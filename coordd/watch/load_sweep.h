/* A sweep fetches the loads of a roster's members from the Raft leader, one page at a time. */
#ifndef COORDD_WATCH_LOAD_SWEEP_H
#define COORDD_WATCH_LOAD_SWEEP_H

#include "base/heap.h"
#include "coordd/watch/roster.h"

struct load_sweep {
    struct timer timer;       /* when it sends or repeats a query */
    uint64_t begun, finished; /* the number of sweeps */
    uint64_t query;           /* the number of the query in flight, or 0 */
    struct key next_name;
    bool wanted;          /* The roster or its readers have changed since the last sweep began. */
    bool periodic;        /* This sweep also counts a report that repeats the previous values. */
    uint64_t periodic_ms; /* when the next such sweep is due */
    uint64_t earliest_ms; /* No sweep begins before this time. */
    size_t changed_bytes, heartbeat_bytes;
    bool all_heartbeats;    /* This periodic sweep refreshes the heartbeat times of all members. */
    uint64_t heartbeats_ms; /* No further sweep does that before this time. */
};

struct load_sweeps {
    struct heap timers;
    uint64_t last_query;
    size_t readers; /* the subscriptions of this node that receive loads */
};

/* Schedules a sweep that begins after this call, and returns what `finished` will be after it. */
uint64_t load_sweep_request(struct load_sweeps *all, struct load_sweep *sweep);
/* Returns the next query of a sweep whose timer has expired. It has no members if none are left. */
struct member_loads load_sweep_query(struct load_sweeps *all, struct load_sweep *sweep,
                                     const struct roster *roster, struct arena *arena, uint64_t now_ms);
/* Stores a response in the roster. Returns true if the sweep has finished. */
bool load_sweep_receive(struct load_sweeps *all, struct load_sweep *sweep, struct roster *roster,
                        const struct member_loads *response, uint64_t now_ms);

#endif
