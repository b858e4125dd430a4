/* The Raft leader's in-memory record of heartbeats: when each member last sent one, and the load and
 * health that it reported. None of this is stored in rows or log entries, and it is empty on other nodes.
 * Like lease_clock, this module reads no clock. The caller passes milliseconds of the leader's
 * CLOCK_BOOTTIME.
 *
 * The module keeps one member list per group, with the members that are alive or suspect according to the
 * rows. It updates the lists from the events of applied entries, and reports which transitions the leader
 * should propose (group.observe). It does not decide that a member has failed; that happens when the
 * member's lease expires (lease_clock). */
#ifndef COORDD_COORD_BEATS_H
#define COORDD_COORD_BEATS_H

#include "coord/primitive/group/ranking.h"

struct heartbeats;

struct heartbeats *heartbeats_new(void);
void heartbeats_free(struct heartbeats *heartbeats);

/* Call heartbeats_load afterwards to load the members in batches, so that a new leader need not wait for
 * all of them. Loading a member counts as a contact. Nothing is known from earlier leadership terms. */
void heartbeats_start_leading(struct heartbeats *heartbeats);
/* Loads up to `max` more members. Returns true once all are loaded. */
bool heartbeats_load(struct heartbeats *heartbeats, struct rows *rows, struct arena *arena, uint64_t now_ms,
                     size_t max);
/* A loaded member that this leader has not heard from has been silent since at_ms, which may be negative. Its
 * lease counts from that time, and the member must become suspect before the lease ends. */
void heartbeats_set_last_contact(struct heartbeats *heartbeats, uint64_t lease, int64_t at_ms);
/* Only for `coordd sandbox`: adds by_ms to the silence of the member that has this lease, if there is one. */
void heartbeats_age(struct heartbeats *heartbeats, uint64_t lease, uint64_t by_ms);
/* Returns whether this node leads and has loaded all members. */
bool heartbeats_ready(const struct heartbeats *heartbeats);
void heartbeats_stop_leading(struct heartbeats *heartbeats);
/* Sets the current time, once per event-loop iteration. time_ms is in milliseconds since 1970 and is used
 * for member_status.said_ms. */
void heartbeats_clock(struct heartbeats *heartbeats, uint64_t now_ms, uint64_t time_ms);

/* The leader calls this after each applied entry. It reloads the members and groups that the events name,
 * and counts a heartbeat for each member whose lease the entry touched. */
void heartbeats_follow(struct heartbeats *heartbeats, struct rows *rows, struct arena *arena,
                       const struct event *events, const struct lease_change *changes, uint64_t now_ms);
/* Records a confirmed renewal of the lease. `note` is the encoded struct heartbeat_note that came with it,
 * or empty. Does nothing if the lease is not a member's. */
void heartbeats_hear(struct heartbeats *heartbeats, uint64_t lease, uint64_t arrived_ms, struct slice note);
/* Records that the event loop stalled until now_ms. A member's deadline is extended by the longest stall
 * since its last heartbeat, not by their sum. */
void heartbeats_gap(struct heartbeats *heartbeats, uint64_t gap_ms, uint64_t now_ms);

/* Returns when there will be something to propose: 0 for immediately, UINT64_MAX if nothing is pending. */
uint64_t heartbeats_next_ms(struct heartbeats *heartbeats);
/* Returns at most `max` observations to propose, for deadlines up to by_ms. Each is returned once. */
size_t heartbeats_due(struct heartbeats *heartbeats, uint64_t by_ms, struct observe_item *items, size_t max);
/* Makes the items due again after proposing them failed, as it does during a leadership transfer. */
void heartbeats_not_proposed(struct heartbeats *heartbeats, const struct observe_item *items, size_t count);

/* What a member reports about itself in a heartbeat. Omitted fields are 0 or empty. */
struct heartbeat_note {
    bool said; /* Always true, so that a note of only zeros does not encode as empty. */
    bool stalled;
    uint64_t load, inflight, capacity, health; /* The first three are stored as in coord/codec/fraction.h. */
    struct slice metrics;                      /* JSON */
    struct slice health_reason;
};
extern const struct record heartbeat_note_record;

/* --- member lists for queries, valid until the next call that changes this module's state --- */

struct member_calls { /* The counters wrap at 2^32. They are small because members may be many. */
    uint32_t picked, ok, failed, slow;
};
struct member_status {
    struct slice id, zone;
    uint64_t token, lease, weight, state, ttl_ms;
    uint64_t logged_health; /* The health in the member's row. */
    enum standing standing; /* As of the last entry about the member. */
    uint64_t ejected_ms, half_open_ms;
    bool draining;
    struct slice address, version;
    struct list tag_hashes; /* uint64_t. The tags themselves can take 8 KiB per member. */
    /* The next fields come from the member's latest report. */
    uint64_t reported_ms; /* Milliseconds since 1970, or 0 if this leader has had no report. */
    uint64_t load, inflight, capacity, health; /* The first three are stored as in coord/codec/fraction.h. */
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

struct census member_list_census(const struct member_list *member_list);
/* Returns the position of the first seat with this standing or a worse one. */
static inline size_t member_list_start(const struct member_list *member_list, enum standing standing)
{
    return standing ? member_list->ends[standing - 1] : 0;
}

/* group_highest (group_owners.c) returns the seats with the highest scores for a key, best first. */
struct scored {
    const struct seat *seat;
    uint64_t score;
};
size_t group_highest(const struct seat *seats, size_t seat_count, struct slice key, struct scored *all,
                     size_t max);

/* Returns NULL if no member of the group is alive or suspect. */
const struct member_list *heartbeats_members(const struct heartbeats *heartbeats, struct slice group);
/* Returns NULL if the member is not in its group's list. */
const struct member_status *heartbeats_status(const struct heartbeats *heartbeats, struct slice group,
                                              struct slice id);
/* Counts a pick, and returns the number of earlier picks in the group. */
uint64_t heartbeats_next_turn(struct heartbeats *heartbeats, struct slice group);
/* Records that the member was picked. `served` is its seat's new value after a round-robin pick, otherwise
 * 0. */
void heartbeats_picked(struct heartbeats *heartbeats, struct slice group, struct slice id, uint64_t served);

/* --- call reports (outlier detection) and probes --- */

/* Records the calls that `reporter` made to the member. Returns false if there is no such member.
 *
 * Ejection is proposed when, within 10 seconds, at least eject_requests calls were reported, eject_percent
 * of them failed, and eject_reporters different reporters each saw that share fail. A half-open member is
 * evaluated after eject_probes calls, and needs fewer reporters if so few calls cannot come from that many
 * (heartbeats_report.c). If a smaller share failed, closing its breaker is proposed. Reports about an
 * ejected member are ignored, because they concern calls from before the ejection. */
bool heartbeats_report(struct heartbeats *heartbeats, struct slice group, struct slice id,
                       struct slice reporter, uint64_t ok, uint64_t failed, uint64_t now_ms);

/* Adds reported calls to the counters that queries show for the member. */
void heartbeats_called(struct heartbeats *heartbeats, struct slice group, struct slice id,
                       const struct member_calls *calls);

/* Returns whether the group's next pick may be a probe. A half-open member gets at most eject_probes picks
 * per 10 seconds, so a lost probe is followed by others. Probes take precedence, since in a large group
 * they would otherwise be left to chance. But at most every tenth pick is a probe, or, with fewer than
 * nine other members, as many picks as each of those gets. */
bool heartbeats_probe_is_due(const struct heartbeats *heartbeats, struct slice group);
/* Returns whether the member may get another probe in the current 10 seconds. */
bool heartbeats_has_probe(const struct heartbeats *heartbeats, const struct member_status *member_status);
/* Returns the position among the half-open members at which the search for the next probe starts. */
size_t heartbeats_probe_from(const struct heartbeats *heartbeats, struct slice group);
/* Records that the member was picked for a probe. `others` is the number of other members that could have
 * been picked. Call it after heartbeats_next_turn. */
void heartbeats_probe(struct heartbeats *heartbeats, const struct member_status *member_status,
                      size_t others);

/* Returns the time that heartbeats_clock last set, to be passed to heartbeats_report. */
uint64_t heartbeats_now_ms(const struct heartbeats *heartbeats);

size_t heartbeats_count(const struct heartbeats *heartbeats); /* Counts the members. */
void heartbeats_check(const struct heartbeats *heartbeats);

#endif
