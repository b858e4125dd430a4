/* The results of the operations and the details of their errors. group_views.h has the results that show
 * an object. */
#ifndef COORDD_COORD_PRIMITIVE_GROUP_RESULTS_H
#define COORDD_COORD_PRIMITIVE_GROUP_RESULTS_H

#include "coord/primitive/group/group.h"

/* --- groups and members --- */

struct group_refused { /* The details of error responses. */
    struct slice group, id;
    uint64_t state, token, since_ms, members;
};
extern const struct record group_refused_record;

struct group_joined { /* The result of group.join and group.drain. */
    struct slice group, id;
    uint64_t token, lease, state, ttl_ms, heartbeat_ms, expires_in_ms, cluster_level, former_wait;
    bool replaced; /* An earlier member with this ID had details. The API warns if the join had none. */
};
extern const struct record group_joined_record;

struct group_forced {
    struct slice group;
    uint64_t failed, left;
};
extern const struct record group_forced_record;

struct group_waited {
    struct slice group;
    uint64_t count, version, revision;
};
extern const struct record group_wait_record;

/* --- heartbeats --- */

struct group_beaten { /* The result of group.heartbeat. */
    struct slice group, id;
    uint64_t token, state, lease, heartbeat_ms, version, broadcasts, leader_token, cluster_level;
    bool draining, leads;
};
extern const struct record group_beaten_record;

struct group_beat_ok {
    struct slice group, id;
    uint64_t expires_in_ms;
};

struct group_beat_gone {
    struct slice group, id, code;
};

struct group_beat_refused {
    struct slice group, id, detail;
};

struct group_beats_result {
    struct list ok, gone, refused;
    uint64_t heartbeat_ms;
};
extern const struct record group_beats_result_record;

/* --- load balancing and discovery --- */

struct group_picked_one {
    struct slice id, address, zone;
    uint64_t token;
    bool probe;
};

struct group_picked {
    struct slice id, address, zone;
    uint64_t token, candidates, revision;
    bool panic, probe;
    struct list all;
};
extern const struct record group_picked_record;

struct group_owner {
    struct slice id, address;
    uint64_t token;
};

struct group_owners {
    struct slice key;
    struct list owners, members; /* struct slice; struct group_owner */
    uint64_t revision;
};
extern const struct record group_owners_record;

struct group_report_refused {
    struct slice id, detail;
};

struct group_reported {
    struct slice group;
    uint64_t taken;
    struct list unknown, refused;
};
extern const struct record group_reported_record;

struct group_text {
    struct slice value;
};
extern const struct record group_text_record;

#endif
