/* The leader's deadlines: a map from lease to its facts, a heap of deadlines, and one of the times at which
 * to look whether a lease is silent.
 *
 * Invariants: 1. every lease in the map that is not expiring is in the heap of deadlines, no other is. 2.
 * when it does not lead that map is empty. 3. a lease whose row says what it has left, or is about to, is
 * `noted`: until lease.heard is applied no renewal of it is answered. */
#include "coord/lease/lease_clock.h"

#include "base/buffer.h"
#include "base/check.h"
#include "base/heap.h"
#include "base/map.h"
#include "base/memory.h"
#include "base/min_max.h"

enum {
    STORM = 500, /* leases due within a second of the clock, from which on they are spread */
    SPREAD_MAX_MS = 60 * 1000,
    HASTE_MAX = 7,
    TAKEOVER_HEARTBEATS = 5, /* Followers need this long to resend their renewals to a new leader. */
    AGAIN_HASTE = 2 /* who is silent is written down again after that: its time runs on, whoever leads */
};

struct timed_lease {
    uint64_t lease, ttl_ms, generation;
    uint64_t over_ms;                 /* the last contact, and its TTL */
    uint64_t promised_ms;             /* No client is promised a later time, even if over_ms is later. */
    uint64_t contact_ms, interval_ms; /* See struct lease_pace. */
    uint64_t announced_ms;            /* See lease_clock_announce. */
    struct timer deadline, look;
    bool expiring;
    bool noted, heard; /* heard: and renewed since */
    bool first;        /* nobody renewed it since this leader began */
};

struct lease_clock {
    uint64_t heartbeat_ms;
    uint64_t backlog_ms;   /* See lease_clock_set_backlog. */
    uint64_t started_ms;   /* The latest time at which a TTL began without a read round. */
    uint64_t confirmed_ms; /* See lease_clock_confirm. */
    bool leading;
    unsigned haste; /* see silence_of */
    struct map leases;
    struct heap deadlines, looks;
    struct buffer heard; /* uint64_t: leases to be handed out by lease_clock_heard */
};

struct lease_clock *lease_clock_new(uint64_t heartbeat_ms)
{
    struct lease_clock *clock = memory_new(sizeof *clock);
    clock->heartbeat_ms = heartbeat_ms;
    return clock;
}

void lease_clock_stop_leading(struct lease_clock *clock)
{
    for (size_t i = 0; i < clock->leases.capacity; i++) {
        struct timed_lease *timed = clock->leases.slots[i].value;
        free(timed);
    }
    map_free(&clock->leases);
    heap_free(&clock->deadlines);
    heap_free(&clock->looks);
    buffer_free(&clock->heard);
    clock->leading = false;
}

void lease_clock_free(struct lease_clock *clock)
{
    lease_clock_stop_leading(clock);
    free(clock);
}

bool lease_clock_is_leading(const struct lease_clock *clock)
{
    return clock->leading;
}

uint64_t lease_margin_ms(uint64_t ttl_ms, uint64_t heartbeat_ms)
{
    return ttl_ms / 100 + heartbeat_ms;
}

uint64_t lease_ttl_at_response(uint64_t ttl_ms, uint64_t delay_ms, uint64_t heartbeat_ms)
{
    if (delay_ms <= lease_margin_ms(ttl_ms, heartbeat_ms)) return ttl_ms;
    return ttl_ms - lesser(ttl_ms, delay_ms);
}

static uint64_t deadline_of(const struct lease_clock *clock, const struct timed_lease *timed)
{
    return timed->over_ms + lease_margin_ms(timed->ttl_ms, clock->heartbeat_ms);
}

/* How long a lease is silent before that is written down. Renewals in rhythm are more frequent; those of
 * more than a day are rare, and may be written. But where leaders change faster than that, none would ever
 * see it: so some terms, the fewer the shorter the time, begin with a shorter one, for leases that were not
 * renewed in them yet. */
static uint64_t silence_of(const struct lease_clock *clock, const struct timed_lease *timed)
{
    unsigned haste = timed->first ? clock->haste : 0;
    if (timed->noted && haste < AGAIN_HASTE) haste = AGAIN_HASTE;
    uint64_t silence_ms = lesser(timed->ttl_ms, LEASE_TTL_MAX_MS) / 2 >> haste;
    return silence_ms > clock->heartbeat_ms ? silence_ms : clock->heartbeat_ms;
}

static void look_later(struct lease_clock *clock, struct timed_lease *timed, uint64_t since_ms)
{
    heap_set(&clock->looks, &timed->look, since_ms + silence_of(clock, timed));
}

/* Deadlines only rise. */
static void contact(struct lease_clock *clock, struct timed_lease *timed, uint64_t at_ms)
{
    if (at_ms + timed->ttl_ms > timed->over_ms) timed->over_ms = at_ms + timed->ttl_ms;
    uint64_t deadline_ms = deadline_of(clock, timed);
    if (!timed->deadline.place || deadline_ms > timed->deadline.at_ms)
        heap_set(&clock->deadlines, &timed->deadline, deadline_ms);
}

static void record_pace(struct timed_lease *timed, uint64_t at_ms)
{
    if (at_ms <= timed->contact_ms) return;
    timed->interval_ms = timed->contact_ms ? at_ms - timed->contact_ms : 0;
    timed->contact_ms = at_ms;
}

static void allow_promise(struct timed_lease *timed, uint64_t from_ms)
{
    if (from_ms + timed->ttl_ms > timed->promised_ms) timed->promised_ms = from_ms + timed->ttl_ms;
}

static struct timed_lease *add(struct lease_clock *clock, uint64_t lease)
{
    struct timed_lease *timed = map_get(&clock->leases, lease);
    if (timed) return timed;
    timed = memory_new(sizeof *timed);
    timed->lease = lease;
    map_put(&clock->leases, lease, timed);
    return timed;
}

static void start(struct lease_clock *clock, uint64_t lease, uint64_t ttl_ms, uint64_t generation,
                  uint64_t now_ms)
{
    struct timed_lease *timed = add(clock, lease);
    timed->ttl_ms = ttl_ms;
    timed->generation = generation;
    clock->started_ms = now_ms;
    timed->expiring = timed->noted = timed->heard =
        false; /* what was said of the generation before is void */
    timed->first = false;
    contact(clock, timed, now_ms);
    record_pace(timed, now_ms);
    allow_promise(timed, clock->backlog_ms ? clock->backlog_ms : now_ms);
    if (!timed->look.place) look_later(clock, timed, now_ms);
}

static void forget(struct lease_clock *clock, uint64_t lease)
{
    struct timed_lease *timed = map_remove(&clock->leases, lease);
    if (!timed) return;
    heap_remove(&clock->deadlines, &timed->deadline);
    heap_remove(&clock->looks, &timed->look);
    free(timed);
}

/* A renewal that waits for lease.heard raises over_ms again, and must not uncover the earlier promised_ms. */
static void shorten(struct lease_clock *clock, struct timed_lease *timed, uint64_t over_ms)
{
    timed->over_ms = over_ms;
    timed->promised_ms = lesser(timed->promised_ms, over_ms);
    heap_set(&clock->deadlines, &timed->deadline, deadline_of(clock, timed));
}

void lease_clock_start_leading(struct lease_clock *clock, struct rows *rows, struct arena *arena,
                               uint64_t term, uint64_t now_ms)
{
    CHECK(!clock->leading);
    uint64_t dice = term * 0x9e3779b97f4a7c15u >> 32;
    for (clock->haste = 0; clock->haste < HASTE_MAX && !(dice >> clock->haste & 1);) clock->haste++;
    struct lease_row row;
    struct map per_second = {0}; /* second + 1 -> how many fall in it */
    clock->leading = true;
    clock->backlog_ms = 0;
    for (uint64_t last = 0; lease_next(rows, arena, last, &row); last = row.id) {
        arena_reset(arena);
        start(clock, row.id, row.ttl_ms, row.generation, now_ms);
        struct timed_lease *timed = map_get(&clock->leases, row.id);
        timed->first = true;
        timed->noted = row.left_ms != 0;
        if (row.left_ms) shorten(clock, timed, now_ms + row.left_ms);
        look_later(clock, timed, now_ms);
        uint64_t second = timed->deadline.at_ms / 1000 + 1;
        uintptr_t count = (uintptr_t)map_get(&per_second, second) + 1;
        map_put(&per_second, second, (void *)count);
        if (count <= STORM) continue;
        uint64_t jitter_ms =
            (row.id * 0x9e3779b97f4a7c15u >> 20) % (lesser(row.ttl_ms / 10, SPREAD_MAX_MS) + 1);
        heap_set(&clock->deadlines, &timed->deadline, timed->deadline.at_ms + jitter_ms);
    }
    map_free(&per_second);
}

void lease_clock_set_backlog(struct lease_clock *clock, uint64_t since_ms)
{
    clock->backlog_ms = since_ms;
}

void lease_clock_follow(struct lease_clock *clock, const struct lease_change *changes, uint64_t now_ms)
{
    for (; changes; changes = changes->link.next) {
        if (changes->ttl_ms)
            start(clock, changes->lease, changes->ttl_ms, changes->generation, now_ms);
        else
            forget(clock, changes->lease);
    }
}

enum lease_state lease_clock_state(const struct lease_clock *clock, uint64_t lease)
{
    const struct timed_lease *timed = lease ? map_get(&clock->leases, lease) : NULL;
    return !timed ? LEASE_GONE : timed->expiring ? LEASE_EXPIRING : LEASE_ALIVE;
}

bool lease_clock_renew(struct lease_clock *clock, uint64_t lease, uint64_t arrived_ms)
{
    struct timed_lease *timed = lease ? map_get(&clock->leases, lease) : NULL;
    if (!timed || timed->expiring) return false;
    CHECK(!timed->noted);
    timed->first = false;
    contact(clock, timed, arrived_ms);
    record_pace(timed, arrived_ms);
    allow_promise(timed, arrived_ms);
    lease_clock_confirm(clock, arrived_ms);
    return true;
}

uint64_t lease_clock_remaining(const struct lease_clock *clock, uint64_t lease, uint64_t now_ms)
{
    const struct timed_lease *timed = lease ? map_get(&clock->leases, lease) : NULL;
    if (!timed || timed->expiring) return 0;
    uint64_t until_ms = lesser(timed->over_ms, timed->promised_ms);
    return until_ms > now_ms ? until_ms - now_ms : 0;
}

void lease_clock_confirm(struct lease_clock *clock, uint64_t at_ms)
{
    clock->confirmed_ms = larger(clock->confirmed_ms, at_ms);
}

uint64_t lease_clock_remaining_unconfirmed(const struct lease_clock *clock, uint64_t lease, uint64_t now_ms)
{
    uint64_t doubt_ms = clock->started_ms - lesser(clock->started_ms, clock->confirmed_ms);
    return lease_clock_remaining(clock, lease, now_ms + doubt_ms);
}

uint64_t lease_clock_next_ms(const struct lease_clock *clock)
{
    const struct timer *first = heap_first(&clock->deadlines);
    return first ? first->at_ms : UINT64_MAX;
}

size_t lease_clock_due(struct lease_clock *clock, uint64_t by_ms, struct lease_expire_item *items, size_t max)
{
    size_t count = 0;
    for (struct timer *first;
         count < max && (first = heap_first(&clock->deadlines)) && first->at_ms <= by_ms;) {
        struct timed_lease *timed = CONTAINER_OF(first, struct timed_lease, deadline);
        heap_remove(&clock->deadlines, first);
        timed->expiring = true;
        items[count++] = (struct lease_expire_item){timed->lease, timed->generation};
    }
    return count;
}

void lease_clock_not_proposed(struct lease_clock *clock, const struct lease_expire_item *items, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        struct timed_lease *timed = map_get(&clock->leases, items[i].lease);
        if (!timed || !timed->expiring || timed->generation != items[i].generation) continue;
        timed->expiring = false;
        heap_set(&clock->deadlines, &timed->deadline, timed->deadline.at_ms);
    }
}

void lease_clock_gap(struct lease_clock *clock, uint64_t gap_ms)
{
    for (size_t i = 0; i < clock->leases.capacity; i++) {
        struct timed_lease *timed = clock->leases.slots[i].value;
        if (!timed || timed->expiring) continue;
        uint64_t deadline_ms = deadline_of(clock, timed) + gap_ms;
        if (deadline_ms > timed->deadline.at_ms) heap_set(&clock->deadlines, &timed->deadline, deadline_ms);
    }
}

/* --- silent leases --- */

/* A look that finds a lease renewed is put off: renewals move no look. */
size_t lease_clock_silent(struct lease_clock *clock, uint64_t now_ms, struct lease_silent_item *items,
                          size_t max)
{
    size_t count = 0;
    for (struct timer *first; count < max && (first = heap_first(&clock->looks)) && first->at_ms <= now_ms;) {
        struct timed_lease *timed = CONTAINER_OF(first, struct timed_lease, look);
        uint64_t since_ms = timed->over_ms - timed->ttl_ms, left_ms = timed->over_ms - now_ms;
        bool over = timed->expiring || timed->over_ms <= now_ms;
        /* since_ms may be before the machine began: then it is "negative" */
        if (!timed->noted && !over && timed->over_ms + silence_of(clock, timed) > now_ms + timed->ttl_ms) {
            look_later(clock, timed, since_ms);
            continue;
        }
        bool notes = !over && !timed->heard;
        timed->noted |= notes; /* This shortens the time until the next check. */
        look_later(clock, timed, now_ms);
        if (!notes) continue;
        items[count++] = (struct lease_silent_item){timed->lease, timed->generation, left_ms};
    }
    return count;
}

bool lease_clock_hear(struct lease_clock *clock, uint64_t lease, uint64_t arrived_ms)
{
    struct timed_lease *timed = lease ? map_get(&clock->leases, lease) : NULL;
    if (!timed || timed->expiring || !timed->noted) return false;
    contact(clock, timed, arrived_ms);
    if (!timed->heard) buffer_add(&clock->heard, &lease, sizeof lease);
    timed->heard = true;
    return true;
}

bool lease_clock_any_heard(const struct lease_clock *clock)
{
    return clock->heard.size > 0;
}

size_t lease_clock_heard(struct lease_clock *clock, uint64_t *leases, size_t max)
{
    size_t count = clock->heard.size / sizeof *leases;
    if (count > max) count = max;
    clock->heard.size -= count * sizeof *leases;
    if (count) memcpy(leases, clock->heard.data + clock->heard.size, count * sizeof *leases);
    return count;
}

void lease_clock_not_heard(struct lease_clock *clock, const uint64_t *leases, size_t count)
{
    buffer_add(&clock->heard, leases, count * sizeof *leases);
}

/* --- the times that all nodes keep --- */

uint64_t lease_clock_generation(const struct lease_clock *clock, uint64_t lease)
{
    const struct timed_lease *timed = map_get(&clock->leases, lease);
    return timed ? timed->generation : 0;
}

void lease_clock_set_last_contact(struct lease_clock *clock, uint64_t lease, int64_t at_ms, uint64_t now_ms)
{
    struct timed_lease *timed = map_get(&clock->leases, lease);
    if (!timed) return;
    int64_t over_ms = at_ms + (int64_t)timed->ttl_ms,
            silent_ms = at_ms + (int64_t)(lesser(timed->ttl_ms, LEASE_TTL_MAX_MS) / 2);
    uint64_t earliest_ms = lesser(timed->deadline.at_ms, now_ms + TAKEOVER_HEARTBEATS * clock->heartbeat_ms);
    if (!timed->expiring && over_ms < (int64_t)timed->over_ms)
        shorten(clock, timed, over_ms > 0 ? (uint64_t)over_ms : 0);
    if (timed->deadline.at_ms < earliest_ms) heap_set(&clock->deadlines, &timed->deadline, earliest_ms);
    if (!timed->noted && silent_ms < (int64_t)timed->look.at_ms)
        heap_set(&clock->looks, &timed->look, silent_ms > (int64_t)now_ms ? (uint64_t)silent_ms : now_ms);
}

bool lease_clock_announce(struct lease_clock *clock, uint64_t lease, uint64_t now_ms)
{
    struct timed_lease *timed = lease ? map_get(&clock->leases, lease) : NULL;
    if (timed) timed->announced_ms = now_ms;
    return timed;
}

/* In slot order, the leases would form long collision chains in the visitor's growing hash table. */
void lease_clock_each_contact(const struct lease_clock *clock,
                              void (*visit)(void *context, uint64_t lease, int64_t at_ms), void *context)
{
    for (size_t i = 0; i < clock->leases.capacity; i++) {
        const struct timed_lease *timed = clock->leases.slots[i * 0x9e3779b1u % clock->leases.capacity].value;
        if (!timed) continue;
        int64_t at_ms = (int64_t)timed->over_ms - (int64_t)timed->ttl_ms;
        bool is_announced = timed->announced_ms && (int64_t)timed->announced_ms > at_ms;
        visit(context, timed->lease, is_announced ? (int64_t)timed->announced_ms : at_ms);
    }
}

/* --- skipping time --- */

bool lease_clock_next_pace(const struct lease_clock *clock, size_t *place, struct lease_pace *pace)
{
    while (*place < clock->leases.capacity) {
        const struct timed_lease *timed = clock->leases.slots[(*place)++].value;
        if (!timed || timed->expiring) continue;
        *pace = (struct lease_pace){timed->lease, timed->over_ms, timed->contact_ms, timed->interval_ms,
                                    timed->first};
        return true;
    }
    return false;
}

void lease_clock_age(struct lease_clock *clock, uint64_t lease, uint64_t by_ms, uint64_t now_ms)
{
    struct timed_lease *timed = map_get(&clock->leases, lease);
    CHECK(timed && !timed->expiring);
    bool runs_out = timed->over_ms <= now_ms + by_ms;
    timed->contact_ms = timed->interval_ms = 0;
    timed->over_ms = runs_out ? now_ms : timed->over_ms - by_ms;
    heap_set(&clock->deadlines, &timed->deadline, runs_out ? now_ms : deadline_of(clock, timed));
}

size_t lease_clock_count(const struct lease_clock *clock)
{
    return clock->leases.count;
}

void lease_clock_check(const struct lease_clock *clock)
{
    size_t timed_count = 0;
    CHECK(clock->leading || clock->leases.count == 0);
    for (size_t i = 0; i < clock->leases.capacity; i++) {
        const struct timed_lease *timed = clock->leases.slots[i].value;
        if (!timed) continue;
        CHECK(timed->lease == clock->leases.slots[i].key && timed->expiring == (timed->deadline.place == 0));
        CHECK(timed->expiring || timed->deadline.at_ms >= deadline_of(clock, timed));
        timed_count += !timed->expiring;
    }
    CHECK(timed_count == clock->deadlines.count);
}
