/* The arguments of the operations. Those of group.put and group.patch are in group_settings.h. */
#ifndef COORDD_COORD_PRIMITIVE_GROUP_ARGUMENTS_H
#define COORDD_COORD_PRIMITIVE_GROUP_ARGUMENTS_H

#include "coord/object/page.h"
#include "coord/primitive/group/group.h"

struct member_filter {
    struct slice zone, tag, version; /* An empty value matches every member. */
};

/* --- groups --- */

struct group_name_args {
    struct slice group;
};
extern const struct record group_name_record;
extern const struct record group_list_args_record;

struct group_delete_args {
    struct slice group;
    bool force;
    uint64_t assume_dead;
};
extern const struct record group_delete_record;

enum group_counted { COUNT_ALIVE = 1, COUNT_ELIGIBLE };

struct group_wait_args {
    struct slice group;
    uint64_t count, state, wait_ms;
};
extern const struct record group_wait_args_record;

struct group_leader_ack_args {
    struct slice group;
    uint64_t token;
};
extern const struct record group_leader_ack_record;

/* --- members --- */

struct group_member_args {
    struct slice group, id;
};
extern const struct record group_member_record;

struct group_join_args {
    struct slice group, id, address, zone, version, meta;
    struct list tags;
    uint64_t weight, ttl_ms, token, on_conflict, health, assume_dead;
    bool resume;
    bool
        explicit_on_conflict; /* The request set on_conflict. A join that was stored below level 11 lacks this. */
};
extern const struct record group_join_record;

struct group_leave_args {
    struct slice group, id;
    uint64_t token, assume_dead;
    bool force, failed;
};
extern const struct record group_leave_record;

struct group_drain_args {
    struct slice group, id;
    uint64_t token, if_token;
    bool undo, sticky;
};
extern const struct record group_drain_record;

struct group_fail_args {
    struct slice group, id;
    uint64_t token;
};
extern const struct record group_fail_record;

struct member_list_args {
    struct page_args page;
    struct slice group;
    struct member_filter filter;
    uint64_t state, breaker;
    bool eligible, serving;
};
extern const struct record member_list_args_record;

struct group_history_args {
    struct page_args page;
    struct slice group, id;
};
extern const struct record group_history_args_record;

/* --- heartbeats --- */

struct group_beat_args {    /* A single heartbeat, or an item of a batch. */
    struct slice complaint; /* Why an item of a batch is invalid (FIELD_EACH). */
    struct slice group, id, metrics, health_reason;
    uint64_t token, load, inflight, capacity, health;
    bool stalled;
};
extern const struct record group_beat_record;

struct group_beats_args {
    struct list members; /* struct group_beat_args */
};
extern const struct record group_beats_record;

/* What a member reports about itself in a heartbeat. It travels to the Raft leader with the renewal.
 * Omitted fields are 0 or empty. */
struct heartbeat_note {
    bool said; /* Always true, so that a note of only zeros does not encode as empty. */
    bool stalled;
    uint64_t load, inflight, capacity, health; /* The first three are stored as in coord/codec/fraction.h. */
    struct slice metrics;                      /* JSON */
    struct slice health_reason;
};
extern const struct record heartbeat_note_record;

/* One conclusion that the Raft leader proposes (group_observe.h). */
struct observe_item {
    uint64_t lease, token;
    uint64_t what;  /* An enum observed. */
    uint64_t value; /* The health, or for OBSERVED_BAD and OBSERVED_GOOD the member's half_open_ms. */
};

enum observed {
    OBSERVED_SILENT = 1, /* The member has missed its heartbeats and should be suspect. */
    OBSERVED_HEARD,      /* The suspect member has sent a heartbeat. */
    OBSERVED_HEALTH,     /* The member's health has changed. */
    OBSERVED_BAD,        /* The member is an outlier and should be ejected. */
    OBSERVED_GOOD        /* The probes of the half-open member succeeded. */
};

struct group_observe_args {
    uint64_t term;
    struct list items; /* struct observe_item, at most 1,024. */
};
extern const struct record group_observe_record;

/* --- load balancing and discovery --- */

enum group_policy {
    POLICY_TWO_CHOICES = 1,
    POLICY_ROUND_ROBIN,
    POLICY_RANDOM,
    POLICY_WEIGHTED,
    POLICY_LEAST_LOADED,
    POLICY_HASH
};

enum group_zone_rule { ZONE_PREFER = 1, ZONE_ONLY };

struct group_pick_args {
    struct slice group, key, zone;
    uint64_t policy, zone_rule, n;
    struct list exclude;
    struct member_filter filter;
};
extern const struct record group_pick_record;

struct group_owners_args {
    struct slice group, key;
    uint64_t n;
};
extern const struct record group_owners_args_record;

struct group_call_results {
    struct slice complaint; /* Why the item is invalid (FIELD_EACH). */
    struct slice id;
    uint64_t ok, failed, slow;
};

struct group_report_args {
    struct slice group, reporter;
    struct list results;
};
extern const struct record group_report_record;

struct group_export_args {
    struct slice group; /* It comes first, as in group_name_args. For all groups, it is the prefix. */
    struct member_filter filter;
};
extern const struct record group_export_record;
extern const struct record group_export_all_record;

struct group_discover_args {
    struct slice groups;
};
extern const struct record group_discover_record;

/* --- shards and broadcasts --- */

struct group_shards_args {
    struct slice group, member, key;
};
extern const struct record group_shards_args_record;

struct group_shard_ack_args {
    struct slice group;
    uint64_t number, token;
};
extern const struct record group_shard_ack_record;

struct group_broadcast_args {
    struct slice group, name, payload, zone, tag;
    uint64_t timeout_ms, percent, count;
};
extern const struct record group_broadcast_record;

struct group_broadcast_ack_args {
    struct slice group, member, response;
    uint64_t number, token;
};
extern const struct record group_broadcast_ack_record;

struct group_broadcast_get_args {
    struct slice group;
    uint64_t number, wait_ms;
};
extern const struct record group_broadcast_get_record;

struct group_broadcasts_args {
    struct slice group, member;
};
extern const struct record group_broadcasts_args_record;

#endif
