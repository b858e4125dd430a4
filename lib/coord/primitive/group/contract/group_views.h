/* Groups, members, their histories, shards and broadcasts as clients see them. */
#ifndef COORDD_COORD_PRIMITIVE_GROUP_VIEWS_H
#define COORDD_COORD_PRIMITIVE_GROUP_VIEWS_H

#include "coord/object/page.h"
#include "coord/primitive/group/group.h"

/* --- groups and members --- */

struct group_view {
    struct slice group;
    struct group_row row;
    const struct group_config *config;
    uint64_t eligible, unhealthy, former_wait;
};
extern const struct record group_view_record;
extern const struct record group_list_record;

struct calls_view {
    uint64_t picked, ok, failed, slow;
};
extern const struct record member_calls_record;

struct member_view {
    struct member member;
    struct { /* From the member's latest heartbeat. */
        uint64_t load, inflight, capacity, reported_ms;
        struct slice metrics, health_reason;
    } said;
    uint64_t state, expires_in_ms, probation_ms, flaps, breaker;
    bool eligible, leads, sticky;
    const struct calls_view *calls;
};
extern const struct record member_view_record;

struct member_page {
    struct page page;
    struct slice group;
    uint64_t version;
};
extern const struct record member_list_record;

/* --- histories --- */

struct group_availability {
    struct slice percent; /* A JSON number with four decimal places. Empty means null. */
    uint64_t up_ms, down_ms;
};

struct group_day {
    uint64_t begins_ms, up_ms, down_ms, failures;
};

struct member_history {
    struct slice id;
    uint64_t state, since_ms, first_ms, uptime_ms, failures, recoveries;
    uint64_t mttf_ms, mttr_ms, longest_outage_ms, guarded_ms, flaps;
    struct group_availability *hour, *day, *week, *month, *ever;
    struct list transitions, days;
};

struct group_history {
    struct page page;
    struct slice group;
    const struct member_history *all;
    uint64_t guarded_ms;
};
extern const struct record group_history_record;

/* --- shards and broadcasts --- */

struct group_shard_view {
    struct slice owner, next;
    uint64_t number, token, state, since_ms, former_wait;
};
extern const struct record group_shard_record;

struct group_shards {
    struct slice group;
    struct list shards;
    uint64_t free, moving, version, revision;
};
extern const struct record group_shards_record;

struct group_broadcast_acked {
    struct slice id;
    struct broadcast_ack ack;
};

struct group_broadcast_view {
    struct slice group, coverage;
    struct broadcast sent;
    uint64_t revision;
    struct list acks, missing;
};
extern const struct record group_broadcast_view_record;

struct group_broadcasts {
    struct slice group;
    struct list broadcasts;
    uint64_t revision;
};
extern const struct record group_broadcasts_record;

#endif
