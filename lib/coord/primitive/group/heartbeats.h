/* The leader's memory of heartbeats: who was heard when, and what members say of their load and health. None
 * of it is in a row or an entry. Like lease_clock it reads no clock (times are milliseconds of the leader's
 * CLOCK_BOOTTIME, given by the caller), and when it does not lead it is empty.
 *
 * It holds the members that are alive or suspect as the rows say ("member lists", one a group), follows them
 * through the events of applied entries, and says which transitions the leader is to propose (group.observe).
 * Whether a member fails is none of its business: that is the end of its lease (lease_clock). */
#ifndef COORDD_COORD_BEATS_H
#define COORDD_COORD_BEATS_H

#include "coord/primitive/group/group.h"

struct heartbeats;

struct heartbeats *heartbeats_new(void);
void heartbeats_free(struct heartbeats *heartbeats);

/* The members are loaded by heartbeats_load, some at a time: a new leader does not wait for all of them. Each
 * counts as heard when it is loaded, and nothing that was heard or said in a leadership before is known. */
void heartbeats_start_leading(struct heartbeats *heartbeats);
/* Loads up to `max` members more. True when all are. */
bool heartbeats_load(struct heartbeats *heartbeats, struct rows *rows, struct arena *arena, uint64_t now_ms,
                     size_t max);
/* A loaded member that this leader has not heard from has been silent since at_ms, which may be negative. Its
 * lease counts from that time, and the member must become suspect before the lease ends. */
void heartbeats_set_last_contact(struct heartbeats *heartbeats, uint64_t lease, int64_t at_ms);
bool heartbeats_ready(const struct heartbeats *heartbeats); /* as leader, and all are loaded */
void heartbeats_stop_leading(struct heartbeats *heartbeats);
/* Which time it is, for seat->said_ms: once a turn. time_ms: ms since 1970. */
void heartbeats_clock(struct heartbeats *heartbeats, uint64_t now_ms, uint64_t time_ms);

/* After each applied entry while it leads: the members and groups that its events name are read again; those
 * whose leases it touched were heard. */
void heartbeats_follow(struct heartbeats *heartbeats, struct rows *rows, struct arena *arena,
                       const struct event *events, const struct lease_change *changes, uint64_t now_ms);
/* A renewal of that lease was confirmed. `note`: an encoded struct heartbeat_note that came with it, or
 * empty. Nothing when the lease is no member's. */
void heartbeats_hear(struct heartbeats *heartbeats, uint64_t lease, uint64_t arrived_ms, struct slice note);
/* The loop stood still until now_ms: nobody falls due before the longest gap since its last heartbeat has
 * passed on top of its deadline. Gaps do not add up. */
void heartbeats_gap(struct heartbeats *heartbeats, uint64_t gap_ms, uint64_t now_ms);

/* When there will be something to propose; 0: at once, UINT64_MAX: nothing. */
uint64_t heartbeats_next_ms(struct heartbeats *heartbeats);
/* What is to be proposed, of deadlines until by_ms: at most `max`, each once. */
size_t heartbeats_due(struct heartbeats *heartbeats, uint64_t by_ms, struct observe_item *items, size_t max);
/* Those were proposed in vain (leadership is being handed over): they are due again. */
void heartbeats_not_proposed(struct heartbeats *heartbeats, const struct observe_item *items, size_t count);

/* What a member says of itself with a heartbeat. Not in a heartbeat: 0, empty. */
struct heartbeat_note {
    bool said; /* true: so that a note that says only zeroes is not empty */
    uint64_t load, inflight, capacity, health;
    struct slice metrics; /* JSON */
};
extern const struct record heartbeat_note_record;

/* --- member lists, for queries: valid until the next call that changes the memory --- */

/* Of a member, for picks: who comes first. */
enum standing {
    STANDING_FIT,     /* may be picked, and own keys (member_is_eligible); its weight is not 0 */
    STANDING_TRIAL,   /* fit, but half-open: it gets probes only */
    STANDING_UP,      /* heard, but unwell, on probation, or ejected */
    STANDING_SPARE,   /* heard, but its weight is 0: nothing, as long as others are there */
    STANDING_LEAVING, /* heard, but it drains: somebody wants it to end */
    STANDING_SILENT,
    STANDINGS
};
enum standing member_standing(const struct member *member, uint64_t time_ms); /* alive or suspect */
/* group_pick.c: are too few fit? `ends[standing]`: how many are of that standing or a better one. */
bool group_panics(const struct group_config *config, const size_t ends[STANDINGS]);
/* Down to which standing members are picked, when nothing particular is asked for. */
enum standing group_picked_until(const size_t ends[STANDINGS], bool panic);

struct member_calls { /* modulo 2^32: there may be very many members */
    uint32_t picked, ok, failed, slow;
};
struct member_status {
    struct slice id, zone;
    uint64_t token, lease, weight, state, ttl_ms;
    uint64_t logged_health; /* as the row says */
    enum standing standing; /* as of the last entry about it */
    uint64_t ejected_ms, half_open_ms;
    bool draining;
    struct slice address;
    /* as it said last: */
    uint64_t said_ms; /* ms since 1970; 0: nothing yet in this leadership */
    uint64_t load, inflight, capacity, health;
    struct slice metrics;
    uint64_t picks;            /* since then */
    struct member_calls calls; /* since it joined, or this leader began */
};

/* What a pick looks at of each member, side by side: there may be very many. */
struct seat {
    const struct member_status *status;
    uint64_t weight;
    uint64_t begun;  /* group_draw_begin of its id */
    uint64_t served; /* by round robins: rises by 1 / weight with each */
};

struct member_list {
    struct slice group;
    struct group_config config;
    const struct seat *seats;      /* by standing; in no order within */
    size_t count, ends[STANDINGS]; /* where each standing ends */
    uint64_t weight_most;          /* of those that were there since it began */
};

/* Who has the highest scores of a key among those seats, first one first: group_owners.c. */
struct scored {
    const struct seat *seat;
    uint64_t score;
};
size_t group_highest(const struct seat *seats, size_t seat_count, struct slice key, struct scored *all,
                     size_t max);

/* NULL: nobody of that group is alive or suspect. */
const struct member_list *heartbeats_members(const struct heartbeats *heartbeats, struct slice group);
const struct member_status *heartbeats_status(const struct heartbeats *heartbeats, struct slice group,
                                              struct slice id); /* NULL: none */
/* How many picks there were of the group before this one. */
uint64_t heartbeats_next_turn(struct heartbeats *heartbeats, struct slice group);
/* It is picked; `served`: when a round robin came to it, what its seat says of that from now on, else 0. */
void heartbeats_picked(struct heartbeats *heartbeats, struct slice group, struct slice id, uint64_t served);

/* --- reports of calls (outliers), and probes --- */

/* `reporter` has called the member that often. A member is bad, and its ejection is proposed, when within
 * 10 s there were eject_requests, eject_percent of them failed, and eject_reporters different ones each saw
 * that share fail. A half-open member is judged by eject_probes calls, and by fewer reporters when so few
 * calls cannot come from as many (heartbeats_report.c); when a smaller share failed, it is good, and the end
 * of its trial is proposed. What is told of one that is ejected is of calls before that: it proves nothing.
 * False: there is no such member. */
bool heartbeats_report(struct heartbeats *heartbeats, struct slice group, struct slice id,
                       struct slice reporter, uint64_t ok, uint64_t failed, uint64_t now_ms);

/* So much of what was reported is shown with the member. */
void heartbeats_called(struct heartbeats *heartbeats, struct slice group, struct slice id,
                       const struct member_calls *calls);

/* A member on trial gets eject_probes picks in 10 s at most, so that a lost probe is followed by others.
 * Probes go first, else in a large group they were a matter of luck; but of the picks of a group only every
 * tenth is one, or, among fewer than nine others, as often as each of those is picked:
 * heartbeats_probe_is_due. */
bool heartbeats_probe_is_due(const struct heartbeats *heartbeats, struct slice group);
bool heartbeats_has_probe(const struct heartbeats *heartbeats,
                          const struct member_status *member_status); /* one more in these 10 s */
/* Where among those on trial to look for the next one. */
size_t heartbeats_probe_from(const struct heartbeats *heartbeats, struct slice group);
/* It is picked for one; `others`: that could have been picked as well. After heartbeats_next_turn. */
void heartbeats_probe(struct heartbeats *heartbeats, const struct member_status *member_status,
                      size_t others);

/* When the present turn began, on the leader's clock: for heartbeats_report. */
uint64_t heartbeats_now_ms(const struct heartbeats *heartbeats);

size_t heartbeats_count(const struct heartbeats *heartbeats); /* members */
void heartbeats_check(const struct heartbeats *heartbeats);

#endif
