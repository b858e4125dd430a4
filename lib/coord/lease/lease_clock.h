/* The lease deadlines that the leader keeps in memory. The step numbers below refer to the protocol in
 * lib/coord/lease/README.md. This code reads no clock: the caller passes times in milliseconds
 * of the leader's CLOCK_BOOTTIME.
 *
 * A deadline is last contact + ttl * (1 + r) + d, where r is 1% and d is one heartbeat interval. Deadlines
 * only move later, except when a new leader learns that less time was promised (steps 7 and 8). */
#ifndef COORDD_COORD_LEASE_CLOCK_H
#define COORDD_COORD_LEASE_CLOCK_H

#include "base/map.h"
#include "coord/lease/lease_dormant.h"

/* How much later than the end of its TTL a lease is due. */
uint64_t lease_margin_ms(uint64_t ttl_ms, uint64_t heartbeat_ms);
/* The time to report, `delay_ms` after a renewal arrived, to a client that counts from the response. A delay that the
 * margin covers is not deducted. */
uint64_t lease_ttl_at_response(uint64_t ttl_ms, uint64_t delay_ms, uint64_t heartbeat_ms);

struct lease_clock;

struct lease_clock *lease_clock_new(uint64_t heartbeat_ms);
void lease_clock_free(struct lease_clock *clock);

/* Step 1. Call this once the term's no-op entry is applied. Every lease gets its full TTL from now, or its
 * checkpointed remaining time. If more than 500 leases would be due within one second, the rest get an
 * extra delay, derived from the lease ID, of up to 10% of the TTL and at most a minute.
 *
 * This reads only one slice of the rows. The other leases get the same times when they are needed or loaded. */
void lease_clock_start_leading(struct lease_clock *clock, struct rows *rows, struct arena *arena,
                               uint64_t term, uint64_t now_ms);
/* Step 8. What a quorum knows about the latest renewals. */
struct lease_witnesses {
    struct map
        times; /* Maps a lease to a number. The lease was not renewed after that number plus offset_ms. */
    int64_t offset_ms;
    /* The latest generation that the times cover, and that of a lease which may have been dormant. */
    uint64_t covered, covered_by_all;
};
/* Call this directly after lease_clock_start_leading. The clock takes over the map, and shortens each lease when it
 * reports or loads it. */
void lease_clock_inherit(struct lease_clock *clock, struct lease_witnesses witnesses);
/* Whether a lease that is not loaded yet could be due because of those times. */
bool lease_clock_must_load(const struct lease_clock *clock, uint64_t now_ms);
void lease_clock_stop_leading(struct lease_clock *clock); /* Step 6. */
/* Frees up to `max` leases of an earlier term, and returns true once none is left. */
bool lease_clock_free_forgotten(struct lease_clock *clock, size_t max);
bool lease_clock_is_leading(const struct lease_clock *clock);
/* Call this when the rows that lease_clock_start_leading was given have been replaced. */
void lease_clock_set_rows(struct lease_clock *clock, struct rows *rows);
/* Sets how many leases fit into memory, and whether leases may become dormant. */
void lease_clock_set_capacity(struct lease_clock *clock, size_t capacity, bool dormancy);
/* Each call loads one slice, of the leases that are not dormant or of the dormant ones that are nearly due. It returns
 * true if the next slice can follow immediately. */
bool lease_clock_load(struct lease_clock *clock, uint64_t now_ms);
bool lease_clock_load_due(struct lease_clock *clock, uint64_t now_ms);
/* Whether every lease that is not dormant is in memory. */
bool lease_clock_is_loaded(const struct lease_clock *clock);

/* The leader calls this after each applied entry. Leases that were created or touched get a full TTL from
 * now, and leases that ended are removed. */
void lease_clock_follow(struct lease_clock *clock, const struct lease_change *changes, uint64_t now_ms);

/* Step 7. Returns at most `max` leases that are due for a checkpoint. From this call on, a renewal of such
 * a lease must be logged too. */
size_t lease_clock_silent(struct lease_clock *clock, uint64_t now_ms, struct lease_silent_item *items,
                          size_t max);
/* Step 11. Like lease_clock_silent, for the long leases in memory that are not renewed regularly and have aged by at least
 * least_ms. *place is a cursor that starts at 0, and is SIZE_MAX after the last slice. */
size_t lease_clock_long(struct lease_clock *clock, uint64_t now_ms, uint64_t least_ms, size_t *place,
                        struct lease_silent_item *items, size_t max);
/* Whether any lease is dormant or aging, so that the lease time must be stored. */
bool lease_clock_needs_time(const struct lease_clock *clock);
/* Registers a renewal whose round is confirmed. Returns false if the leader may respond now. Returns true
 * if the lease is checkpointed, so the leader must first apply a lease.heard entry with the leases from
 * lease_clock_heard. */
bool lease_clock_hear(struct lease_clock *clock, uint64_t lease, uint64_t arrived_ms);
bool lease_clock_any_heard(const struct lease_clock *clock);
size_t lease_clock_heard(struct lease_clock *clock, uint64_t *leases, size_t max);
void lease_clock_not_heard(struct lease_clock *clock, const uint64_t *leases,
                           /* Queues the leases again after their lease.heard entry could not be proposed. */
                           size_t count);

/* Step 10. Like lease_clock_silent, for the leases that are to become dormant. now_ms is not before the term's start. */
size_t lease_clock_idle(struct lease_clock *clock, uint64_t now_ms, struct lease_dormant_item *items,
                        size_t max);
uint64_t lease_clock_time_ms(const struct lease_clock *clock, uint64_t now_ms); /* The lease time. */
/* Returns a time that is not after the earliest deadline of a dormant lease, as a duration from now_ms. */
uint64_t lease_clock_dormant_due_in_ms(const struct lease_clock *clock, uint64_t now_ms);
/* The leader calls this for each lease that an entry has made dormant. */
void lease_clock_follow_dormant(struct lease_clock *clock, const struct lease_dormant_item *item);

enum lease_state {
    LEASE_GONE,
    LEASE_ALIVE,
    LEASE_EXPIRING /* An expiry is in the log but not yet applied, so renewals must wait (step 2a). */
};
enum lease_state lease_clock_state(const struct lease_clock *clock, uint64_t lease);
/* Step 3. After the round is confirmed, restarts the TTL from the arrival of the renewal (t0). Returns
 * false if the lease has ended or is expiring. */
bool lease_clock_renew(struct lease_clock *clock, uint64_t lease, uint64_t arrived_ms);
/* Returns how many milliseconds the leader may still promise, which is the TTL minus the time since the
 * last contact. Returns 0 if the lease has expired or is unknown. */
uint64_t lease_clock_remaining(const struct lease_clock *clock, uint64_t lease, uint64_t now_ms);
/* Like lease_clock_remaining, for a report that no quorum has confirmed, such as a stale read. A deposed leader may have
 * started a TTL later than its successor did, so this deducts the time from the last confirmation to the last start. */
uint64_t lease_clock_remaining_unconfirmed(const struct lease_clock *clock, uint64_t lease, uint64_t now_ms);
/* Records that a quorum has acknowledged something that this leader sent at or after at_ms. */
void lease_clock_confirm(struct lease_clock *clock, uint64_t at_ms);

/* Step 4. lease_clock_next_ms returns the earliest deadline, or UINT64_MAX if there is none.
 * lease_clock_due marks at most `max` leases that were due by `by_ms` as expiring, and returns them for
 * one lease.expire command, the highest rank first. `by_ms` is when the confirmed round began. */
uint64_t lease_clock_next_ms(const struct lease_clock *clock);
size_t lease_clock_due(struct lease_clock *clock, uint64_t by_ms, struct lease_expire_item *items,
                       size_t max);
/* Like lease_clock_next_ms, for the leases of at least this rank. */
uint64_t lease_clock_next_of_rank_ms(const struct lease_clock *clock, enum lease_rank least);
/* Like lease_clock_due, for one lease, which need not be in memory. Returns false if it is not due. */
bool lease_clock_take_due(struct lease_clock *clock, uint64_t lease, uint64_t by_ms,
                          struct lease_expire_item *item);
/* Makes the leases due again if they are still marked as expiring. Call this when their expiry could not
 * be proposed, for example because the disk was full. */
void lease_clock_not_proposed(struct lease_clock *clock, const struct lease_expire_item *items, size_t count);

/* Step 5. The node's loop was paused for gap_ms, and renewals that arrived meanwhile are seen only now.
 * Each deadline is extended by the longest pause since the lease's last contact. Pauses do not add up, so
 * a leader whose iterations are all slow still expires leases. Step 10 covers dormant leases. */
void lease_clock_gap(struct lease_clock *clock, uint64_t gap_ms, uint64_t now_ms);

/* Loads the lease, and finds the time from which its TTL counts. Returns false if it has ended or is expiring. */
bool lease_clock_last_contact(struct lease_clock *clock, uint64_t lease, int64_t *at_ms);
/* Step 8. A new leader shortens a loaded lease that it knows was not renewed after at_ms, which may be negative. */
void lease_clock_set_last_contact(struct lease_clock *clock, uint64_t lease, int64_t at_ms, uint64_t now_ms);
/* Records that the open read round may renew the lease. Returns false if the lease has ended. */
bool lease_clock_announce(struct lease_clock *clock, uint64_t lease, uint64_t now_ms);
/* Visits every lease in memory, with the time from which its TTL counts, or will count after an announced renewal. */
void lease_clock_each_contact(const struct lease_clock *clock,
                              void (*visit)(void *context, uint64_t lease, int64_t at_ms), void *context);
/* Sets the time since which the leader has had committed entries to apply, or 0 if it has none. A follower
 * may have applied them as early as that, so lease_clock_remaining counts from then for the leases that
 * they create or touch. */
void lease_clock_set_backlog(struct lease_clock *clock, uint64_t since_ms);

/* Only `coordd sandbox` uses the next two functions, which are outside the protocol. */
struct lease_pace {
    uint64_t lease;
    uint64_t over_ms; /* When its TTL runs out. */
    uint64_t
        contact_ms; /* When it was created or last renewed; 0 if lease_clock_age has been called since. */
    uint64_t interval_ms; /* The time between its last two contacts; 0 if that is unknown. */
    bool inherited;       /* It is older than this leader, which has not seen a renewal yet. */
};
/* Iterates over the leases that are not expiring. *place is a cursor that starts at 0. */
bool lease_clock_next_pace(const struct lease_clock *clock, size_t *place, struct lease_pace *pace);
/* Takes by_ms from the lease's remaining time. If nothing remains, the lease is due immediately. */
void lease_clock_age(struct lease_clock *clock, uint64_t lease, uint64_t by_ms, uint64_t now_ms);

size_t lease_clock_count(const struct lease_clock *clock); /* The leases in memory. */
size_t lease_clock_dormant_count(const struct lease_clock *clock);
size_t lease_clock_total(const struct lease_clock *clock); /* Those in memory and the dormant ones. */
void lease_clock_check(const struct lease_clock *clock);

/* The leader uses these two functions of lease_expiry_actions.c to choose the leases that expire in one
 * entry. An entry may change a key only once, so lease_ends_key adds the key to `keys` and returns false
 * if it was already there. */
bool lease_ends_key(struct map *keys, struct slice key);
/* Returns the cost of the lease's on_expire actions, where 1 is the cost of ending a lease without
 * attachments. SIZE_MAX means that the lease needs an entry in which no other lease ends. */
size_t lease_on_expire_work(struct apply *apply, uint64_t lease, struct map *keys);

#endif
