/* The rows, invariants and types that all layers of groups share. README.md explains the design.
 *
 * Each member has a lease of kind LEASE_MEMBER, and its heartbeats renew that lease like any other
 * (lib/coord/lease/README.md). They are confirmed by a shared quorum round and never logged;
 * only state transitions are commands. Members therefore have the guarantee of leases: no member is marked
 * failed within the TTL of an acknowledged heartbeat.
 *
 * Rows:
 *
 *     KEY_GROUP          group                      -> group_row
 *     KEY_GROUP_KEPT     (object.h)
 *     KEY_TOTALS                                    -> member_totals: sums over all groups
 *     KEY_MEMBER         group 0 member             -> member
 *     KEY_MEMBER_PAST    group 0 member             -> member_past: the member's history
 *     KEY_MEMBER_STATE   group 0 state order member -> empty
 *     KEY_SHARD          group 0 number             -> shard
 *     KEY_SHARD_OF       group 0 member 0 number    -> empty; the member owns the shard
 *     KEY_BROADCAST      group 0 number             -> broadcast
 *     KEY_BROADCAST_ACK  group 0 number member      -> broadcast_ack, also before the member acknowledges
 *
 * `order` is the index of the entry that made the transition. A broadcast's number is the index of its
 * entry.
 *
 * A member's lease has the attachment (group 0 'm' member), and a former leader's delay lease has ('l'
 * group 0). For the tags of timers, see rows/group_tags.h.
 *
 * Invariants:
 *
 * 1. An alive or suspect member is attached to a lease of kind LEASE_MEMBER, unless that lease has expired
 *    and the mass-failure guard keeps the member suspect. No other member has a lease.
 * 2. The group's counts match its members' states, and each member has one KEY_MEMBER_STATE row.
 * 3. A member's token is the index of the entry in which it joined or rejoined, and only increases.
 * 4. A shard has at most one owner. A `revoking` shard keeps its old owner until that member releases it,
 *    leaves or fails. The shard's token increases with each new owner.
 * 5. The group's `leader` is a member whose lease has not ended: it is alive, or has become suspect since
 *    it was chosen. Its successor leads only after it has stopped (group_leader.h). */
#ifndef COORDD_COORD_PRIMITIVE_GROUP_H
#define COORDD_COORD_PRIMITIVE_GROUP_H

#include "coord/event.h"
#include "coord/grant/former.h"
#include "coord/lease/lease.h"
#include "coord/object/object.h"
#include "coord/primitive/group/contract/group_choices.h"

enum {
    GROUP_CODE = 11,
    GROUP_KEPT_MAX = 10000,
    GROUP_ID_MAX = 128, /* The most bytes in a member's ID. */
    GROUP_TRANSITIONS_KEPT = 64,
    GROUP_DAYS_KEPT = 90,
    GROUP_SHARDS_MAX = 4096,
    GROUP_SHARD_MEMBERS_MAX = 1000, /* The most alive members among which shards are distributed. */
    GROUP_BROADCAST_MAX = 8192,     /* The most bytes in a payload. */
    GROUP_RESPONSE_MAX = 1024,
    GROUP_REPORT_WINDOW_MS = 10000, /* Calls reported within this window are evaluated together. */
    GROUP_BROADCASTS_KEPT = 100,
    GROUP_RECIPIENTS_MAX = 10000, /* Of one broadcast. */
    GROUP_WEIGHT_DEFAULT = 100,
    GROUP_WEIGHT_MAX = 10000,
    GROUP_RECHECK_MS = 5000, /* The retry interval while members without rights leave work unassigned. */
};

static inline bool member_is_up(uint64_t state)
{
    return state == MEMBER_ALIVE || state == MEMBER_SUSPECT;
}

struct group_config {
    uint64_t ttl_ms; /* The TTL of members that set none (default: 15s). */
    /* The time without a heartbeat until a member is suspect. 0 means 2/3 of the TTL plus 500 ms. */
    uint64_t suspect_ms;
    uint64_t detector, phi; /* The detector only decides on suspicion. `phi` is stored times 10. */
    /* Each flap within the last hour doubles the probation, up to 30 minutes (default: 60s). */
    uint64_t probation_ms;
    uint64_t reap_failed_ms, reap_left_ms; /* Defaults: 72h and 24h. */
    /* The mass-failure guard (defaults: 30, 3 and 120s). A guard_percent of 0 disables it. */
    uint64_t guard_percent, guard_min, guard_max_ms;
    /* The number of equal health reports in a row that change a member's health (default: 2 each). */
    uint64_t rise, fall;
    uint64_t panic_percent; /* Default: 50. */
    uint64_t eject_percent, eject_requests, eject_reporters, eject_ms, eject_max_ms, eject_max_percent;
    uint64_t shards, rebalance_ms, move_limit; /* `shards` is 0 if the group has none. */
    bool leader;                               /* The group elects a leader. */
    uint64_t max_members;
    uint64_t eject_probes; /* The probes of a half-open member per report window (default: 3). */
};

struct group_row {
    const struct group_config *config; /* NULL means the defaults. */
    uint64_t counts[MEMBER_STATES + 1];
    uint64_t version; /* The index of the last transition or change. */
    uint64_t created_ms, revision;
    uint64_t set_revision; /* The index of the last settings change, or 0 below level 3. */
    struct slice leader;   /* The leader's member ID, or empty. */
    uint64_t leader_token;
    /* The next fields belong to the mass-failure guard (group_guard.h). */
    uint64_t guarded_ms;               /* When the guard became active, or 0. */
    uint64_t window_ms, window_failed; /* The start of the current window, and its failures. */
    uint64_t guarded_total_ms;
    /* The number of members whose lease has expired and that the guard keeps suspect. */
    uint64_t guarded;
    uint64_t broadcasts, broadcasts_end_ms; /* broadcasts_end_ms is the latest end of any broadcast. */
    /* The numbers of all shards, of those without an owner, and of those being revoked. */
    uint64_t shards, shards_free, shards_moving;
    /* When these timers fire, or 0 if they are not set. */
    uint64_t guard_timer_ms, shards_timer_ms, leader_timer_ms;
    uint64_t guard_round;        /* The number of guarded members still to fail in this round. */
    uint64_t targets;            /* The number of recipients of all retained broadcasts. */
    uint64_t ejected, half_open; /* The number of members in each breaker state. */
    uint64_t eligible;           /* The number of members that were eligible when last stored. */
    uint64_t withheld;           /* The same for member_is_withheld. */
    uint64_t guard_cause;        /* An enum guard_cause, or 0 if the guard is not active. */
    uint64_t draining;           /* The number of alive members that are draining. */
    uint64_t guard_up;           /* The most members that were up in any of the guard's rounds. */
    /* The index of the entry that last deleted the group. Members gone by then count as deleted. */
    uint64_t deleted;
    uint64_t forget_timer_ms; /* 0 if the timer is not set. */
    /* The cursor of the search for a leader: members that became alive before this entry are draining. */
    uint64_t drained;
    /* If not 0, `drained` may also have passed members that may lead later, and the search for a leader
     * starts again from the oldest member at this time. */
    uint64_t rescan_ms;
    /* The former leader, which may not know yet that it no longer leads: its ID, its token, and a lease
     * that expires when it has certainly stopped. They are empty and 0 if there is no such member. */
    struct slice former;
    uint64_t former_token, former_lease;
};

/* Sums over all groups (group_totals.h). */
struct group_sums {
    uint64_t groups; /* The groups that have members in any state. */
    uint64_t counts[MEMBER_STATES + 1], draining;
    uint64_t guarded_groups, guarded, ejected, half_open;
    /* The members that are up in groups with a guard, and how many of those are unresponsive. */
    uint64_t watched, silent;
};
struct member_totals {
    struct group_sums sums;
    /* The current window, and how many watched members failed in it by missing heartbeats. */
    uint64_t window_ms, window_end_ms, window_failed;
    /* The latest round assigned to groups under GUARD_ALL, and its number of members. */
    uint64_t round_ms, round_members;
};

struct group {
    struct apply *apply;
    struct slice name;
    struct group_row row;
    struct group_config config;
    bool exists, kept, changed;
    struct group_sums counted; /* The group's current contribution to the totals. */
    bool member_totals_read;
    struct member_totals member_totals;
};

struct member {
    struct slice id, address, zone, version;
    struct slice meta; /* JSON */
    struct list tags;  /* struct slice */
    uint64_t weight, ttl_ms, state, order;
    uint64_t token, lease;
    uint64_t joined_ms, since_ms;
    uint64_t health; /* The health that was last written to the log. */
    /* `guarded` means that the lease has expired but the guard keeps the member suspect. */
    bool draining, guarded;
    uint64_t flaps, flap_ms, probation_ms; /* probation_ms is when the probation ends. */
    uint64_t ejected_ms, ejections;        /* When the ejection ends, and the number of recent ejections. */
    /* When the last ejection began, and when the half-open state ends (0 if it is not half-open). */
    uint64_t ejected_last_ms, half_open_ms;
    uint64_t timer_ms;     /* When its timer for probation, ejection or deletion fires, or 0. */
    uint64_t heard;        /* No broadcast with a lower number still needs this member's acknowledgement. */
    bool counted_draining; /* The group's row counts this member as draining. Not stored. */
    bool eligible;         /* The member was eligible when last stored, and the group counts it so. */
    bool withheld;         /* The same for member_is_withheld. */
    bool starting;         /* Its health has been "fail" since it joined. */
    bool stalled;          /* Its health is "fail" because its program is blocked. */
    uint64_t sticky;       /* An enum sticky if its drain outlasts restarts, or 0. */
    uint64_t former_wait;  /* The `wait` of an earlier process with this ID (group_formers.h), or 0. */
    const struct caller *caller; /* The credential that joined or last updated it; NULL is never checked. */
};

/* One change in a member's history (group_past.h). */
struct transition {
    uint64_t at_ms, from, to, reason; /* `reason` is an enum member_reason. */
};

struct broadcast {
    struct slice name, payload, zone, tag;
    uint64_t number, state, sent_ms, ends_ms, done_ms, targeted, wanted, acked;
};
struct broadcast_ack {
    uint64_t at_ms; /* 0 until the member acknowledges. */
    struct slice response;
};

#define GROUPS_PATH "/groups/"

/* operations/group_table.c defines these two. */
extern const struct primitive group_primitive;
extern const struct operation *const operation_group_observe;

#endif
