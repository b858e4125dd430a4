/* The rows, invariants and functions that the group files share. README.md explains the design.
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
 * group 0). For the tags of timers, see enum group_work.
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
 *    it was chosen. Its successor leads only after it has stopped (group_leader.c). */
#ifndef COORDD_COORD_PRIMITIVE_GROUP_H
#define COORDD_COORD_PRIMITIVE_GROUP_H

#include "coord/wall_time.h"
#include "coord/event.h"
#include "coord/lease/lease.h"
#include "coord/object/object.h"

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
    GROUP_WEIGHT_DEFAULT = 100,
    GROUP_WEIGHT_MAX = 10000,
    GROUP_RECHECK_MS = 5000, /* The retry interval while members without rights leave work unassigned. */
};

enum member_state {
    MEMBER_ALIVE = 1,
    MEMBER_SUSPECT,
    MEMBER_FAILED,
    MEMBER_LEFT,
    MEMBER_STATES = MEMBER_LEFT
};
static inline bool member_is_up(uint64_t state)
{
    return state == MEMBER_ALIVE || state == MEMBER_SUSPECT;
}
/* The states that clients see: "alive", "suspect", "failed", "left", "recovered" (alive and on probation)
 * and "draining" (alive, and draining at its own or an operator's request). */
extern const char *const member_shown_choices[];
/* Only heartbeats and observations use HEALTH_STALLED. A row stores it as HEALTH_FAIL with `stalled`. */
enum member_health { HEALTH_PASS = 1, HEALTH_WARN, HEALTH_FAIL, HEALTH_STALLED };
extern const char *const member_health_choices[];
/* A member's circuit breaker. Open means ejected. Half-open follows an ejection and allows a few probes. */
enum breaker { BREAKER_CLOSED = 1, BREAKER_OPEN, BREAKER_HALF_OPEN };
extern const char *const member_breaker_choices[];
enum sticky { STICKY_BY_MEMBER = 1, STICKY_BY_OPERATOR };
enum detector { DETECTOR_FIXED = 1, DETECTOR_PHI };
enum guard_cause { GUARD_GROUP = 1, GUARD_ALL };
extern const char *const guard_cause_choices[];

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

extern const struct record group_config_record;
extern const struct group_config group_config_default;

struct group_row {
    const struct group_config *config; /* NULL means the defaults. */
    uint64_t counts[MEMBER_STATES + 1];
    uint64_t version; /* The index of the last transition or change. */
    uint64_t created_ms, revision;
    uint64_t set_revision; /* The index of the last settings change, or 0 below level 3. */
    struct slice leader;   /* The leader's member ID, or empty. */
    uint64_t leader_token;
    /* The next fields belong to the mass-failure guard (group_detect.c). */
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

/* Sums over all groups (group_totals.c). */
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
    const struct caller *caller; /* The credential that joined or last updated it; NULL is never checked. */
};

/* A member's history consists of the next three structs. It changes only at transitions. */
struct transition {
    uint64_t at_ms, from, to, reason; /* `reason` is an enum member_reason. */
};
struct member_day {
    uint64_t day; /* Days since 1970. */
    uint64_t up_ms, down_ms, failures;
};
struct member_past {
    uint64_t first_ms; /* When the member first joined. */
    /* The total time in finished periods of being up (alive or suspect) and down (failed). Time after
     * leaving counts as neither. */
    uint64_t up_ms, down_ms;
    uint64_t guarded_ms;
    uint64_t failures, recoveries, longest_down_ms;
    struct list transitions; /* The last 64 transitions, newest first. */
    struct list changes;     /* The same, but only those between up, failed and left. */
    struct list days;        /* The last 90 days, newest first. */
    uint64_t ahead_ms;       /* How far the wall clock, which defines the days, is ahead of entry time. */
};

enum member_reason {
    MEMBER_JOINED = 1,
    MEMBER_REJOINED,
    MEMBER_TAKEN_OVER,
    MEMBER_SILENT,
    MEMBER_HEARD,
    MEMBER_EXPIRED,
    MEMBER_LEAVES,
    MEMBER_REMOVED,
    MEMBER_FORCED,
    MEMBER_CRASHED
};
extern const char *const member_reason_choices[];

/* --- group_row.c --- */
void group_load(struct group *group, struct apply *apply, struct slice name);
void group_save(struct group *group);
/* Counts the members, including those that have failed or left. */
uint64_t group_count(const struct group_row *row);
/* The group must have no member that is up, no broadcasts and no timers. */
void group_remove(struct group *group);
/* Saves the group after members were deleted, without recreating a group that was itself deleted. */
void group_save_forgotten(struct group *group);
void group_check_kept(struct rows *rows, uint64_t count);
bool member_get(struct group *group, struct slice id, struct member *member);
/* Reads only the member's TTL, token and lease, for requests that cover thousands of members. */
bool member_brief(struct apply *apply, struct slice group, struct slice id, struct member *member);
void member_put(struct group *group, struct member *member); /* Writes only the member's row. */
/* Deletes all the rows of a member, which must have no lease. */
void member_delete(struct group *group, struct member *member);
/* These two functions iterate over a group's members, with `from` as the cursor. If `state` is 0, they
 * return all members by ID. Otherwise they return those in that state, by when they entered it. */
struct key member_first(struct slice group, uint64_t state, struct slice cursor);
bool member_next(struct group *group, uint64_t state, struct key *from, struct member *member);
/* Iterates over the members of all groups, by group and ID. `from` starts as key_of(KEY_MEMBER). */
bool member_next_of_all(struct apply *apply, struct key *from, struct slice *group, struct member *member);
struct key member_state_key(struct slice group, const struct member *member);
/* Returns a path such as "/groups/web/members/n1". */
struct slice member_path(struct apply *apply, struct slice group, struct slice id);
bool member_on_probation(const struct member *member, uint64_t now_ms);
/* Counts the member's flaps in the last hour (group_state.c). */
uint64_t member_flaps(const struct member *member, uint64_t now_ms);
/* Returns a 1-based position in member_shown_choices. */
uint64_t member_shown(const struct member *member, uint64_t now_ms);
/* Whether the member's credential still has the right to join. Without that right, the member keeps what it
 * holds but receives neither leadership nor shards. */
bool member_has_rights(const struct group *group, const struct member *member);

/* --- group_past.c --- */
void member_past_get(struct group *group, struct slice id, struct member_past *past);
/* Adds a transition to the member's history. Call it before the state changes. */
void member_remember(struct group *group, const struct member *member, uint64_t to,
                     enum member_reason reason);

/* --- group_totals.c ---
 *
 * The functions that take a group must be called between group_load and group_save. */
struct member_totals group_totals(struct apply *apply);
/* Counts the alive and suspect members of all groups. */
uint64_t member_totals_up(const struct member_totals *member_totals);
void member_totals_begin(struct group *group);
void member_totals_end(struct group *group);
/* Call this when the member's lease has expired. Returns whether more than half of the watched members of
 * all groups are unresponsive, in which case the member must not be marked failed. */
bool member_totals_guards(struct group *group, const struct member *member);
/* Counts the member's failure, after member_totals_guards has allowed it. */
void member_totals_fails(struct group *group, const struct member *member);
/* Returns when this number of members may fail in a group that is under GUARD_ALL. */
uint64_t member_totals_round_ms(struct group *group, uint64_t members);
void member_totals_add(const struct group *group, struct group_sums *sums);
void member_totals_check(struct apply *apply, const struct group_sums *sums);

enum group_event {
    GROUP_JOINED = 1,
    GROUP_UPDATED,
    GROUP_SUSPECTED,
    GROUP_CLEARED,
    GROUP_FAILED,
    GROUP_RECOVERED,
    GROUP_STEADY /* The probation has ended. */,
    GROUP_LEFT,
    GROUP_REAPED,
    GROUP_DRAINING,
    GROUP_HEALTH,
    GROUP_EJECTED,
    GROUP_UNEJECTED,
    GROUP_GUARDED,
    GROUP_UNGUARDED,
    GROUP_LEADER,
    GROUP_SHARD_OWNED,
    GROUP_SHARD_REVOKING,
    GROUP_SHARD_FREE,
    GROUP_BROADCAST_SENT,
    GROUP_BROADCAST_DONE,
    GROUP_SET,
    GROUP_REMOVED,
    GROUP_HALF_OPEN,
    GROUP_EVENTS = GROUP_HALF_OPEN
};

/* --- group_state.c ---
 *
 * Every change of a member's state goes through these functions. They maintain the counts, state rows,
 * lease, history and timer, and the group's version, leader and shards, and they emit the event. The
 * caller saves the group. */
/* Begins a membership, for a new member or one that rejoins. `resumes` means that the process of the
 * previous membership has kept running. */
void member_begin(struct group *group, struct member *member, enum member_reason reason,
                  enum member_health health, bool resumes);
void member_enter(struct group *group, struct member *member, enum member_state state,
                  enum member_reason reason);
/* Starts, changes or ends the drain of a member in any state. `sticky` is an enum sticky, or 0. */
void member_set_drain(struct group *group, struct member *member, bool draining, uint64_t sticky);
/* Stores a member that has changed within its state. */
void member_store(struct group *group, struct member *member, enum group_event event);
/* Emits an event about a member, or about the group itself if `member` is NULL. */
void group_emit(struct group *group, const struct member *member, enum group_event event);
extern const struct event_kind group_events[GROUP_EVENTS];
/* The files for shards and broadcasts define these records. */
extern const struct record group_shard_event_record, group_broadcast_event_record;

/* --- group_forget.c --- */
/* Returns whether the member was deleted with its group, although its rows still exist. */
bool member_is_forgotten(const struct group *group, const struct member *member);
/* Works like member_get, but ignores a member for which member_is_forgotten is true. */
bool member_find(struct group *group, struct slice id, struct member *member);
/* Returns when a member that has failed or left is due for deletion. */
uint64_t member_forget_ms(const struct group *group, const struct member *member);
void member_forget(struct group *group, struct member *member);
/* `state` is MEMBER_FAILED or MEMBER_LEFT. Returns false if it has no member without a sticky drain. */
bool member_forget_oldest(struct group *group, enum member_state state);
bool member_forget_due(struct group *group, struct member *member);
/* Updates the group's deletion timer. Call it after the settings change, the group is deleted, or the
 * member that departed first rejoins. */
void group_forget_refresh(struct group *group);
void group_forget_timer(struct apply *apply, struct slice name); /* Handles GROUP_WORK_FORGET. */

/* --- group_detect.c ---
 *
 * The Raft leader proposes what it has observed as group.observe commands. A command is ignored if its
 * term is not that of its entry. An item is ignored if the member's token or state has changed since. */
struct observe_item {
    uint64_t lease, token;
    uint64_t what;  /* An enum observed. */
    uint64_t value; /* The health, or for OBSERVED_BAD and OBSERVED_GOOD the member's half_open_ms. */
};
enum observed {
    OBSERVED_SILENT = 1,
    OBSERVED_HEARD,
    OBSERVED_HEALTH,
    OBSERVED_BAD, /* The member is an outlier and should be ejected. */
    OBSERVED_GOOD /* The probes of the half-open member succeeded. */
};
struct group_observe_args {
    uint64_t term;
    struct list items; /* struct observe_item, at most 1,024. */
};
extern const struct operation *const operation_group_observe;
extern const struct record group_observe_record;
void group_observe(struct apply *apply, const void *args);
enum { GROUP_ATTACHED_MEMBER = 'm', GROUP_ATTACHED_FORMER = 'l' }; /* The tags of lease attachments. */
bool group_member_of_lease(struct apply *apply, uint64_t lease, struct slice *name, struct slice *id);
void group_lease_ended(struct apply *apply, uint64_t lease, struct slice tag, enum end_reason reason);
void group_leases_ended(struct apply *apply);
struct slice group_tag_path(struct apply *apply, struct slice tag);
/* Deactivates the guard if the group has recovered. Call it after every transition. */
void group_guard_look(struct group *group);
void group_guard_timer(struct apply *apply, struct slice name);
/* Adjusts an active guard to new settings. */
void group_guard_set(struct group *group, const struct group_config *before);
/* Marks guarded members as failed, and returns how many failed in this entry. */
uint64_t group_force_guarded(struct group *group);

/* --- group_breaker.c ---
 *
 * The argument half_open_ms is the member's value when the calls were reported. If the value has changed
 * since, the reports are stale and are ignored. */
uint64_t member_breaker(const struct member *member); /* Returns an enum breaker. */
void group_breaker_bad(struct group *group, struct member *member, uint64_t half_open_ms);
void group_breaker_good(struct group *group, struct member *member, uint64_t half_open_ms);
/* Returns when the breaker next changes state by itself, or 0 if it is closed. */
uint64_t group_breaker_turns_ms(const struct member *member);
/* Moves the breaker to its next state if that is due, and returns whether it did. */
bool group_breaker_turn(struct group *group, struct member *member);
/* Closes the breaker because the membership has ended. */
void group_breaker_forget(struct group *group, struct member *member);

/* --- timers --- */

/* The tag of a timer is (group 0 letter), with one of these letters. */
enum group_work {
    GROUP_WORK_MEMBER = 'm' /* The tag ends with the member's ID. */,
    GROUP_WORK_GUARD = 'g',
    GROUP_WORK_SHARDS = 's' /* Rebalances the shards. */,
    GROUP_WORK_LEADER = 'l' /* Resumes the search for a leader. */,
    GROUP_WORK_FORGET = 'f' /* Deletes departed members. */,
    GROUP_WORK_BROADCAST = 'b' /* The tag ends with the broadcast's number. */
};

struct slice group_work_tag(struct apply *apply, enum group_work work, struct slice group, struct slice rest);
/* Replaces one of the timers whose time is stored in the group's row. An at_ms of 0 clears it. */
void group_set_timer(struct group *group, enum group_work work, uint64_t at_ms);
void member_set_timer(struct group *group, struct member *member, uint64_t at_ms);
/* Handles GROUP_WORK_MEMBER. */
void member_timer(struct apply *apply, struct slice name, struct slice id, uint64_t at_ms);

/* --- the operations: arguments, results and apply functions, for the table in group.c --- */

struct group_name_args {
    struct slice group;
};
struct group_member_args {
    struct slice group, id;
};
extern const struct record group_name_record, group_member_record;
/* The details of error responses: group, id, state, token, since and members. */
extern const struct record group_refused_record;
void group_refuse(struct group *group, const struct member *member, enum outcome outcome,
                  struct slice detail);
/* Loads the group. If it does not exist, responds with an error and returns false. */
static inline bool group_require(struct group *group, struct apply *apply, struct slice name)
{
    group_load(group, apply, name);
    if (!group->exists) group_refuse(group, NULL, OUTCOME_GROUP_NOT_FOUND, slice_of(NULL, 0));
    return group->exists;
}
/* Finds the member if this is its current token. If the member is unknown, fenced or gone, responds with
 * an error and returns false. */
bool group_member_is(struct group *group, struct slice id, uint64_t token, struct member *member);
/* Works like group_member_is, and also requires that the caller owns the member's lease. */
bool group_member_holds(struct group *group, struct slice id, uint64_t token, struct member *member);
/* Returns true if the caller owns the member's lease or there is no such member. Otherwise responds with
 * an error. */
bool group_speaks_for(struct group *group, struct slice id);

/* group_join.c */
extern const struct record group_join_record, group_joined_record, group_leave_record, group_drain_record,
    group_fail_record;
void group_join(struct apply *apply, const void *args);
void group_leave(struct apply *apply, const void *args);
void group_drain(struct apply *apply, const void *args);
bool group_leave_manages(const void *args);
bool group_drain_manages(const void *args);
void group_fail(struct apply *apply, const void *args);
/* Returns the member's heartbeat interval, normally a third of its TTL. If the `up` members of all groups
 * would then send more than 20,000 heartbeats per second, the interval grows to keep that rate, with 20%
 * jitter per member. At least two heartbeats always fit into the TTL, which does not change. */
uint64_t group_heartbeat_ms(const struct member *member, uint64_t up);
/* Returns that interval, shortened so that two heartbeats fit into the group's suspect_ms. */
uint64_t group_asks_in_ms(const struct group *group, const struct member *member, uint64_t up);
/* Returns the `cluster_level` for a response to a member. */
uint64_t group_level_shown(const struct apply *apply);
/* group_leader.c */
extern const struct record group_leader_ack_record;
void group_leader_ack(struct apply *apply, const void *args);
/* group_config.c */
extern const struct record group_put_record, group_patch_record, group_delete_record, group_forced_record;
void group_put(struct apply *apply, const void *args);
void group_patch(struct apply *apply, const void *args);
void group_delete(struct apply *apply, const void *args);
void group_force(struct apply *apply, const void *args);
/* group_heartbeat.c */
extern const struct record group_beat_record, group_beaten_record, group_beats_record,
    group_beats_result_record;
void group_beat_renews(struct apply *apply, const void *args);
void group_beat_renewed(struct apply *apply, const void *args, const struct renewal *renewals, size_t count);
void group_beats_renew(struct apply *apply, const void *args);
void group_beats_renewed(struct apply *apply, const void *args, const struct renewal *renewals, size_t count);
/* group_view.c, group_wait.c, group_history.c */
extern const struct record group_view_record, group_list_args_record, group_list_record, member_view_record,
    member_list_args_record, member_list_record, group_wait_args_record, group_wait_record,
    group_history_args_record, group_history_record;
const void *group_view_of(struct group *group); /* Returns a struct of group_view_record. */
void group_get(struct apply *apply, const void *args);
void group_list(struct apply *apply, const void *args);
void group_get_member(struct apply *apply, const void *args);
void group_members(struct apply *apply, const void *args);
void group_wait(struct apply *apply, const void *args);
/* The watch hook of group.wait. */
void group_watch(struct arena *arena, const void *args, struct watch_request *request);
void group_history(struct apply *apply, const void *args);
/* group_text.c */
extern const struct record group_export_record, group_export_all_record, group_text_record;
void group_nginx(struct apply *apply, const void *args);
void group_http_sd(struct apply *apply, const void *args);
void group_http_sd_all(struct apply *apply, const void *args);
/* Responds with the buffer's contents and frees the buffer. */
void group_answer_text(struct apply *apply, struct buffer *buffer);
/* group_pick.c, group_owners.c */
extern const struct record group_pick_record, group_picked_record, group_owners_args_record,
    group_owners_record;
void group_pick(struct apply *apply, const void *args);
void group_owners(struct apply *apply, const void *args);
/* Weighted rendezvous hashing (Schindelhauer and Schomaker, 2005): the member with the highest score for a
 * key owns that key. It uses only integers, so every replica and client computes the same result. */
/* Returns a hash that is uniform over 64 bits. */
uint64_t group_draw(struct slice key, struct slice member);
/* Returns the part of that hash that is the same for all keys. */
uint64_t group_draw_begin(struct slice member);
uint64_t group_score(struct slice key, struct slice member, uint64_t weight);
/* group_report.c. Reports are kept only in the Raft leader's memory. */
extern const struct record group_report_record, group_reported_record;
void group_report(struct apply *apply, const void *args);
/* group_shard.c */
extern const struct record group_shards_args_record, group_shards_record, group_shard_ack_record,
    group_shard_record;
void group_shards(struct apply *apply, const void *args);
void group_shard_ack(struct apply *apply, const void *args);
void group_shards_timer(struct apply *apply, struct slice name); /* Handles GROUP_WORK_SHARDS. */
/* Deletes all shards, because the group no longer has any or is being deleted. */
void group_shards_forget(struct group *group);
/* group_broadcast.c */
extern const struct record group_broadcast_record, group_broadcast_view_record, group_broadcast_get_record,
    group_broadcast_ack_record, group_broadcasts_args_record, group_broadcasts_record;
void group_broadcast(struct apply *apply, const void *args);
void group_broadcast_get(struct apply *apply, const void *args);
void group_broadcast_watch(struct arena *arena, const void *args, struct watch_request *request);
void group_broadcast_ack(struct apply *apply, const void *args);
void group_broadcasts(struct apply *apply, const void *args);
/* Handles GROUP_WORK_BROADCAST. */
void group_broadcast_timer(struct apply *apply, struct slice group, struct slice rest);
void group_broadcasts_forget(struct group *group);
/* Counts the unexpired broadcasts that the member has not acknowledged, including satisfied ones. */
uint64_t group_broadcasts_open(struct group *group, const struct member *member);
/* group_check.c */
struct group_totals { /* The numbers of rows in all groups. */
    uint64_t members, leases, formers, timers, shards, owned, broadcasts, acks;
    struct group_sums sums;
};
void group_shards_check(struct group *group, struct group_totals *totals);
void group_broadcasts_check(struct group *group, struct group_totals *totals);
bool group_timer_is_set(struct apply *apply, uint64_t at_ms, struct slice tag);
void group_check(struct rows *rows, struct arena *arena);

/* --- the effects of transitions on the leader and the shards --- */
void group_leader_timer(struct apply *apply, struct slice name); /* Handles GROUP_WORK_LEADER. */
/* Updates the group's leader. Call it after every transition. */
void group_leader_refresh(struct group *group);
/* Lets the next leader start, because the former leader has acknowledged or its delay lease has ended. */
void group_former_stopped(struct group *group);
struct slice group_former_tag(struct group *group); /* Returns the tag that is attached to that lease. */
/* Schedules a rebalance if the group has shards. Call it after every transition. */
void group_shards_look(struct group *group);
/* Frees the shards of a member that has failed or left. */
void group_shards_let_go(struct group *group, const struct member *member);
/* Gives a member that has recovered from a failure those of its shards that are still free. */
void group_shards_return(struct group *group, const struct member *member);
/* Passes the member's shards, with new tokens, to the process that replaces it under the same ID. */
void group_shards_pass_on(struct group *group, const struct member *member);

extern const struct primitive group_primitive;

#endif
