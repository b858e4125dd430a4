/* The layout of the Raft leader's memory (heartbeats.h), for the heartbeats_* modules only. A struct
 * heartbeat is the state of one member.
 *
 * Invariants:
 *
 * 1. Every member has a seat at `place` in its group's array, is in `by_name`, and is in `by_lease` if it
 *    has a lease.
 * 2. The array is sorted by standing.
 * 3. The heap holds exactly the alive members. Each timer is set to the deadline or earlier, unless the
 *    member has already been reported as silent.
 * 4. Every member with a pending proposal is in the list `wanting`.
 * 5. A node that does not lead has no members. */
#ifndef COORDD_COORD_PRIMITIVE_GROUP_HEARTBEATS_STATE_H
#define COORDD_COORD_PRIMITIVE_GROUP_HEARTBEATS_STATE_H

#include "base/chain.h"
#include "base/heap.h"
#include "base/map.h"
#include "coord/primitive/group/rows/member_list.h"

enum { GAPS_KEPT = 32, REPORTERS_KEPT = 1000 };
enum { HEARTBEAT_EWMA = 16 /* Each heartbeat has a weight of 1/16 in the moving averages. */ };

/* The rules by which silent members become suspect, under one or more versions of a group's settings. */
struct suspicion {
    uint64_t suspect_ms; /* The longest fixed timeout, or 0. */
    uint64_t phi;        /* The highest threshold of the phi detector, or 0 if no version uses that. */
    bool by_ttl;         /* A version derives its fixed timeout from the member's TTL. */
    bool is_fixed;       /* A version uses the fixed timeout even if phi is known. */
};

struct live_group { /* The in-memory state of one group. */
    struct member_list member_list;
    struct live_group *next; /* The next group whose name has the same hash. */
    CHAIN_LINK(live_group) link;
    /* A member keeps the longest timeout since its last heartbeat, which gave it its interval. `version` counts the
     * changes of the rules. `previous` has those of the version before, and `older` all earlier ones. */
    uint32_t version;
    struct suspicion previous, older;
    struct seat *seats;
    size_t capacity;
    uint64_t turn, probe_turn; /* `turn` counts picks. A probe is allowed from probe_turn on. */
    size_t probe_from;
};

/* What the leader wants to propose: that a suspect member is alive again, that its health has changed, or
 * that its circuit breaker opens or closes. */
enum wanted { WANTS_HEARD = 1, WANTS_HEALTH = 2, WANTS_EJECTION = 4, WANTS_CLOSING = 8 };

struct reporter {
    uint64_t ok, failed;
    bool accuses; /* This reporter counts in trial.accusers. */
};

struct trial { /* The reports about one member in the current window. */
    uint64_t began_ms, ok, failed;
    struct map reporters; /* Keyed by the hash of the reporter's name. */
    size_t accusers;      /* The reporters that saw at least eject_percent of their calls fail. */
    bool judged;          /* A verdict was reached, so later reports in this window change nothing. */
};

struct heartbeat {
    struct member_status member_status;
    struct heartbeat *next; /* The next member whose name has the same hash. */
    struct live_group *live_group;
    uint32_t place;
    uint32_t bytes;      /* Its part of heartbeats.bytes. */
    void *text;          /* The storage for the tag hashes, ID, zone, address and version. */
    uint64_t contact_ms; /* The last heartbeat, or the time that counts as the last contact. */
    uint64_t heard_ms;   /* The last heartbeat that this leader received, or 0. */
    uint32_t version;    /* That of its group at the last heartbeat. */
    /* The number of intervals between heartbeats, and 16 times their moving average and variance. */
    uint32_t intervals;
    uint64_t mean16, variance16;
    /* The number of heartbeats in a row that reported the same health, different from the logged one. */
    uint32_t streak;
    uint32_t probes; /* Those of the current probe window. */
    struct timer deadline;
    bool reported_silent; /* The member was reported as silent, and the timer is set to report it again. */
    unsigned wants;       /* The pending proposals, as bits of enum wanted. */
    CHAIN_LINK(heartbeat) wanting;
    struct trial *trial;
    uint64_t probing_ms; /* The start of the current probe window. */
};

struct gap {
    uint64_t at_ms, length_ms; /* A stall of the event loop, which ended at at_ms. */
};

struct heartbeats {
    bool leading, ready;
    struct key from; /* The cursor of heartbeats_load. */
    uint64_t now_ms, time_ms;
    struct map by_lease, by_name, live_groups;             /* by_name is keyed by group and member ID. */
    CHAIN(live_group_chain, live_group) groups, forgotten; /* The latter wait to be freed. */
    size_t bytes;
    struct heap deadlines;
    CHAIN(heartbeat_chain, heartbeat) wanting;
    struct gap gaps[GAPS_KEPT]; /* Sorted by increasing time and decreasing length. */
    size_t gap_count;
};

static inline struct heartbeat *heartbeat_at(const struct live_group *live_group, size_t place)
{
    return CONTAINER_OF(live_group->seats[place].status, struct heartbeat, member_status);
}

/* Marks the member for a proposal, which heartbeats_due returns. */
static inline void heartbeat_want(struct heartbeats *heartbeats, struct heartbeat *heartbeat,
                                  enum wanted what)
{
    if (!heartbeat->wants) CHAIN_APPEND(&heartbeats->wanting, heartbeat, wanting);
    heartbeat->wants |= what;
}

/* `what` is a set of enum wanted. */
static inline void heartbeat_want_no_more(struct heartbeats *heartbeats, struct heartbeat *heartbeat,
                                          unsigned what)
{
    if (!heartbeat->wants) return;
    heartbeat->wants &= ~what;
    if (heartbeat->wants) return;
    CHAIN_REMOVE(&heartbeats->wanting, heartbeat, wanting);
}

#endif
