/* The leader's volatile deadlines of leases, by the protocol of lib/coord/primitive/lease/README.md (numbers
 * below are its steps). It reads no clock: times are milliseconds of the leader's CLOCK_BOOTTIME, given by
 * the caller.
 *
 * A deadline lies at contact + ttl * (1 + rho) + delta, rho = 1 %, delta = one heartbeat interval. Deadlines
 * only rise. */
#ifndef COORDD_COORD_LEASE_CLOCK_H
#define COORDD_COORD_LEASE_CLOCK_H

#include "base/map.h"
#include "coord/primitive/lease/lease.h"

struct lease_clock;

struct lease_clock *lease_clock_new(uint64_t heartbeat_ms);
void lease_clock_free(struct lease_clock *clock);

/* Step 1, once the term's own no-op is applied: every lease in the rows gets its full time from now, or what
 * it had left when it was silent; with up to 10 % of jitter (a hash of its id) when more than 1,000 would
 * otherwise fall due within one second. */
void lease_clock_start_leading(struct lease_clock *clock, struct rows *rows, struct arena *arena,
                               uint64_t term, uint64_t now_ms);
void lease_clock_stop_leading(struct lease_clock *clock); /* step 6 */
bool lease_clock_is_leading(const struct lease_clock *clock);

/* After each applied entry while it leads: leases begun or touched (a full TTL from now), and ended ones
 * forgotten. */
void lease_clock_follow(struct lease_clock *clock, const struct lease_change *changes, uint64_t now_ms);

/* Step 7: what is to be written down by now, at most `max`. From when it is handed out, a renewal is
 * written down, too. */
size_t lease_clock_silent(struct lease_clock *clock, uint64_t now_ms, struct lease_silent_item *items,
                          size_t max);
/* A renewal whose round is confirmed: false when it may be answered; true: only when what lease_clock_heard
 * hands out was applied. */
bool lease_clock_hear(struct lease_clock *clock, uint64_t lease, uint64_t arrived_ms);
bool lease_clock_any_heard(const struct lease_clock *clock);
size_t lease_clock_heard(struct lease_clock *clock, uint64_t *leases, size_t max);
void lease_clock_not_heard(struct lease_clock *clock, const uint64_t *leases,
                           size_t count); /* proposed in vain */

enum lease_standing {
    LEASE_GONE,
    LEASE_ALIVE,
    LEASE_EXPIRING /* an expiry is in the log, not yet applied: park (2a) */
};
enum lease_standing lease_clock_standing(const struct lease_clock *clock, uint64_t lease);
/* Step 3, after the round: the lease holds from when its renewal arrived (t0). False when it is gone or
 * expiring. */
bool lease_clock_renew(struct lease_clock *clock, uint64_t lease, uint64_t arrived_ms);
/* Milliseconds that may still be promised: ttl less the time since the last contact, 0 when over or unknown.
 */
uint64_t lease_clock_remaining(const struct lease_clock *clock, uint64_t lease, uint64_t now_ms);

/* Step 4. When the next deadline falls (UINT64_MAX: none); leases due at or before `by_ms` are marked
 * expiring and handed out for one lease.expire command, at most `max`. by_ms is when the confirmed round
 * began. */
uint64_t lease_clock_next_ms(const struct lease_clock *clock);
size_t lease_clock_due(struct lease_clock *clock, uint64_t by_ms, struct lease_expire_item *items,
                       size_t max);
/* Those of the items that are still marked were proposed in vain (the disk was full): due again. */
void lease_clock_not_proposed(struct lease_clock *clock, const struct lease_expire_item *items, size_t count);

/* Step 5: the loop stood still. Whoever renewed meanwhile is heard at its end, so no lease falls due before
 * its deadline and the longest gap since its last contact have passed. Gaps do not add up: a leader whose
 * turns are all slow still ends leases. */
void lease_clock_gap(struct lease_clock *clock, uint64_t gap_ms);

/* When leadership is handed over: what each lease has left, those from *place (0 at first) on, at most `max`;
 * 0: no more. For the next leader, once it leads: that one is over then, if it is of that generation. */
size_t lease_clock_lefts(const struct lease_clock *clock, size_t *place, uint64_t now_ms,
                         struct lease_silent_item *items, size_t max);
void lease_clock_is_over(struct lease_clock *clock, uint64_t lease, uint64_t generation, uint64_t over_ms);

/* The index of the entry that created or last touched the lease, or 0 if the lease is unknown. */
uint64_t lease_clock_generation(const struct lease_clock *clock, uint64_t lease);
/* Step 9. A new leader shortens a lease that it knows was not renewed after at_ms, which may be negative. */
void lease_clock_set_last_contact(struct lease_clock *clock, uint64_t lease, int64_t at_ms, uint64_t now_ms);
/* Visits every lease that is not expiring, with the time from which its TTL counts. */
void lease_clock_each_contact(const struct lease_clock *clock,
                              void (*visit)(void *context, uint64_t lease, int64_t at_ms), void *context);
/* The leader has had committed entries to apply since that time, or has none (0). A follower may have applied
 * them as early as that, so lease_clock_remaining counts from then for the leases that they create or touch.
 */
void lease_clock_set_backlog(struct lease_clock *clock, uint64_t since_ms);

size_t lease_clock_count(const struct lease_clock *clock);
void lease_clock_check(const struct lease_clock *clock);

/* lease_on_expire.c, for the leader to say which leases end in one entry. An entry changes a key once: false
 * when another of those in `keys` is the same. */
bool lease_ends_key(struct map *keys, struct slice key);
/* How much is to be done when it expires, in leases that end with nothing attached; SIZE_MAX: it needs an
 * entry in which no other lease ends. */
size_t lease_on_expire_work(struct apply *apply, uint64_t lease, struct map *keys);

#endif
