/* The node's published status. The node thread writes it at most once in each iteration, and the API
 * threads read it for response headers, health endpoints and metrics. */
#ifndef COORDD_API_METRICS_NODE_VIEW_H
#define COORDD_API_METRICS_NODE_VIEW_H

#include "api/metrics/disk.h"
#include "api/metrics/problems.h"
#include "coord/gap/access_gap.h"

struct reason_count {
    const char *reason; /* NULL if this slot is unused */
    uint64_t count;
};
enum { REASONS_MAX = 12, VIEW_MEMBERS_MAX = 9 };
enum node_phase { NODE_STARTING, NODE_RUNNING, NODE_STOPPING };
struct node_view {
    enum node_phase phase;
    uint64_t cluster; /* 0 until the node belongs to a cluster */
    const char *role; /* "leader", "follower", "candidate", "learner", "observer" */
    char leader[64];  /* the leader's name, or "" if it is unknown */
    /* the IDs of this node and of the leader; leader_id is 0 if the leader is unknown */
    uint64_t member_id, leader_id;
    /* the IDs of the connected members whose storage is full, including this node; the rest are 0 */
    uint64_t full_members[VIEW_MEMBERS_MAX];
    uint64_t term, commit, applied, last_index, first_index;
    uint64_t key_revision; /* see kv_revision.h; 0 if no front end reports it */
    uint64_t leader_changes,
        leader_term;          /* how many leaders this node has seen, and the term of the last one */
    uint64_t leases, waiters; /* gauges */
    uint64_t voters, voters_connected, level; /* gauges of the cluster, as this node sees it */
    uint64_t log_bytes, state_rows_dirty;
    uint64_t scrubbed_ms;                              /* when the last scrub finished, in Unix time */
    uint64_t syncs, entries_saved, batches, snapshots; /* counters */
    uint64_t expired_leases, renewals, leaderships;    /* counters */
    struct reason_count elections[REASONS_MAX]; /* counters of the elections that this node has started */
    /* counters of the times that it has stepped down as leader */
    struct reason_count stepped_down[REASONS_MAX];
    uint64_t heartbeats; /* counter of the group heartbeats that it has received as leader */
    uint64_t watches, watches_behind, requests_kept; /* gauges for this node's clients */
    uint64_t watches_reset;                          /* counter */
    bool ready;                                      /* The node can serve linearizable requests. */
    const char *unavailable; /* If a fault of this node alone makes it unready, a static description of it. */
    bool storage_full;
    bool access_on; /* Credentials are checked. */
    /* Credentials are checked on at least one port. */
    bool any_access_on;
    unsigned
        withheld[CLIENT_PORTS]; /* the kinds of data that each port denies to clients without credentials */
    bool zookeeper_closed_since_start; /* See access_gap.h. */
    struct node_disk disk;
    struct node_problems problems;
    int64_t clock_ahead_ms;        /* how far this node's wall clock is ahead of the cluster's */
    uint64_t clock_off_entries_ms; /* how far this node's wall clock is ahead of entry time */
    uint64_t certificate_ends_ms;  /* when the peer certificates expire, in Unix time; 0 if there are none */
    /* the CLOCK_BOOTTIME at which the latest iteration began; updated at least once a second */
    uint64_t turn_ms;
    uint64_t heartbeat_ms;  /* Raft's heartbeat interval */
    uint64_t held_until_ms; /* The grants of hold streams are certainly valid until this CLOCK_BOOTTIME. */
    /* The metrics of primitives (api/metrics/figures.h), or NULL. They outlive the node and the API
     * threads. */
    struct figures *figures;
};

#endif
