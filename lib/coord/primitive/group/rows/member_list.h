/* A group's alive and suspect members as queries read them from the Raft leader's memory (heartbeats.h). A
 * list is valid until the next call that changes that memory. */
#ifndef COORDD_COORD_PRIMITIVE_GROUP_MEMBER_LIST_H
#define COORDD_COORD_PRIMITIVE_GROUP_MEMBER_LIST_H

#include "coord/primitive/group/rows/ranking.h"

struct member_calls { /* The counters wrap at 2^32. They are small because members may be many. */
    uint32_t picked, ok, failed, slow;
};
struct member_status {
    struct slice id, zone;
    uint64_t token, lease, weight, ttl_ms;
    enum standing standing; /* As of the last entry about the member. */
    uint8_t state;
    uint8_t logged_health; /* The health in the member's row. */
    uint8_t health;        /* The health in its latest report. */
    bool draining;
    uint64_t ejected_ms, half_open_ms;
    struct slice address, version;
    struct list tag_hashes; /* uint64_t. The tags themselves can take 8 KiB per member. */
    /* The next fields come from the member's latest report. */
    uint64_t reported_ms;              /* Milliseconds since 1970, or 0 if this leader has had no report. */
    uint64_t load, inflight, capacity; /* These are stored as in coord/codec/fraction.h. */
    struct slice metrics, health_reason;
    uint64_t picks;            /* The number of picks since that report. */
    struct member_calls calls; /* Counted since the member joined or this leader's term began. */
};

/* The fields that a pick reads for each member. They are kept in one array so that large groups scan fast. */
struct seat {
    const struct member_status *status;
    uint64_t weight;
    uint64_t begun;  /* group_draw_begin of the member's ID. */
    uint64_t served; /* Each round-robin pick adds an amount proportional to 1 / weight. */
};

struct member_list {
    struct slice group;
    struct group_config config;
    const struct seat *seats;      /* Sorted by standing, and otherwise unordered. */
    size_t count, ends[STANDINGS]; /* `ends` has the position after each standing's last seat. */
    uint64_t weight_most;          /* The highest weight that any member of this list has had. */
};

/* Returns the position of the first seat with this standing or a worse one. */
static inline size_t member_list_start(const struct member_list *member_list, enum standing standing)
{
    return standing ? member_list->ends[standing - 1] : 0;
}

static inline struct census member_list_census(const struct member_list *member_list)
{
    struct census census;
    for (enum standing standing = STANDING_FIT; standing < STANDINGS; standing++)
        census.of[standing] = member_list->ends[standing] - member_list_start(member_list, standing);
    return census;
}

#endif
