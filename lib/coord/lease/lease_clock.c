/* The leader's deadlines: a map from lease to its facts, a heap of deadlines for each rank, and one of the times at which
 * to look whether a lease is silent.
 *
 * Invariants: 1. every lease in the map that is not expiring is in the heap of its rank, no other is. 2.
 * when it does not lead that map is empty. 3. a lease whose row says what it has left, or is about to, is
 * `noted`: until lease.heard is applied no renewal of it is answered. 4. A lease that is not in the map has ended, or
 * has the times that lease_loading.c derives from its row. */
#include "coord/lease/lease_clock.h"

#include "base/buffer.h"
#include "base/check.h"
#include "base/heap.h"
#include "base/map.h"
#include "base/memory.h"
#include "base/min_max.h"
#include "coord/lease/timed_lease.h"
#include "coord/thresholds.h"

struct lease_clock *lease_clock_new(uint64_t heartbeat_ms)
{
    struct lease_clock *clock = memory_new(sizeof *clock);
    clock->heartbeat_ms = heartbeat_ms;
    return clock;
}

bool lease_clock_free_forgotten(struct lease_clock *clock, size_t max)
{
    struct map *leases = &clock->forgotten;
    for (; max && leases->capacity; max--) free(leases->slots[--leases->capacity].value);
    if (!leases->capacity) map_free(leases);
    return !leases->capacity;
}

/* If the leases of the previous term are still being freed, this term was too short to load many. */
void lease_clock_stop_leading(struct lease_clock *clock)
{
    struct map later = clock->leases;
    if (clock->forgotten.capacity > later.capacity) {
        later = clock->forgotten;
        clock->forgotten = clock->leases;
    }
    lease_clock_free_forgotten(clock, SIZE_MAX);
    for (size_t rank = 0; rank < LEASE_RANKS; rank++) heap_free(&clock->deadlines[rank]);
    heap_free(&clock->looks);
    heap_free(&clock->candidates);
    buffer_free(&clock->heard);
    map_free(&clock->scan.per_second);
    map_free(&clock->witnesses.times);
    *clock = (struct lease_clock){
        .heartbeat_ms = clock->heartbeat_ms, .confirmed_ms = clock->confirmed_ms, .forgotten = later};
}

void lease_clock_free(struct lease_clock *clock)
{
    lease_clock_stop_leading(clock);
    lease_clock_free_forgotten(clock, SIZE_MAX);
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

/* Applies the pauses that the lease has not seen yet. Returns true if that has moved its deadline. */
static bool catch_up(struct lease_clock *clock, struct timed_lease *timed)
{
    size_t i = 0;
    if (timed->pauses == clock->pauses) return false;
    while (clock->longest[i].number <= timed->pauses) i++;
    timed->pauses = clock->pauses;
    uint64_t deadline_ms = deadline_of(clock, timed) + clock->longest[i].ms;
    if (timed->expiring || deadline_ms <= timed->deadline.at_ms) return false;
    set_deadline(clock, timed, deadline_ms);
    return true;
}

/* Deadlines only rise. */
static void contact(struct lease_clock *clock, struct timed_lease *timed, uint64_t at_ms)
{
    catch_up(clock, timed);
    if (at_ms + timed->ttl_ms > timed->over_ms) timed->over_ms = at_ms + timed->ttl_ms;
    uint64_t deadline_ms = deadline_of(clock, timed);
    if (!timed->deadline.place || deadline_ms > timed->deadline.at_ms)
        set_deadline(clock, timed, deadline_ms);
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

static void start(struct lease_clock *clock, uint64_t lease, uint64_t ttl_ms, uint64_t generation,
                  uint64_t now_ms)
{
    struct timed_lease *timed = add(clock, lease);
    timed->ttl_ms = ttl_ms;
    timed->generation = generation;
    clock->started_ms = now_ms;
    timed->expiring = timed->noted = timed->heard =
        false; /* what was said of the generation before is void */
    timed->first = timed->silent = timed->overdue = false;
    set_aging(clock, timed, false);
    timed->renewed = generation != lease >> LEASE_ENTRY_BITS;
    clock->dormant_loaded -= timed->dormant;
    timed->dormant = false;
    timed_classify(clock, timed);
    contact(clock, timed, now_ms);
    record_pace(timed, now_ms);
    allow_promise(timed, clock->backlog_ms ? clock->backlog_ms : now_ms);
    if (is_crowded_for(clock, timed))
        nominate(clock, timed, now_ms + IDLE_HEARTBEATS * clock->heartbeat_ms);
    else if (!timed->look.place)
        look_later(clock, timed, now_ms);
}

/* A renewal that waits for lease.heard raises over_ms again, and must not uncover the earlier promised_ms. */
static void shorten(struct lease_clock *clock, struct timed_lease *timed, uint64_t over_ms)
{
    timed->over_ms = over_ms;
    timed->promised_ms = lesser(timed->promised_ms, over_ms);
    set_deadline(clock, timed, deadline_of(clock, timed));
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
    struct timed_lease spare;
    const struct timed_lease *timed = timed_find(clock, lease, &spare);
    return !timed ? LEASE_GONE : timed->expiring ? LEASE_EXPIRING : LEASE_ALIVE;
}

bool lease_clock_renew(struct lease_clock *clock, uint64_t lease, uint64_t arrived_ms)
{
    struct timed_lease *timed = timed_fetch(clock, lease);
    if (!timed || timed->expiring) return false;
    CHECK(!timed->noted);
    timed->first = false;
    timed->renewed = true;
    raise_rank(clock, timed, RANK_RENEWED);
    contact(clock, timed, arrived_ms);
    record_pace(timed, arrived_ms);
    allow_promise(timed, arrived_ms);
    lease_clock_confirm(clock, arrived_ms);
    return true;
}

uint64_t lease_clock_remaining(const struct lease_clock *clock, uint64_t lease, uint64_t now_ms)
{
    struct timed_lease spare;
    const struct timed_lease *timed = timed_find(clock, lease, &spare);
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

uint64_t lease_clock_next_of_rank_ms(const struct lease_clock *clock, enum lease_rank least)
{
    uint64_t next_ms = UINT64_MAX;
    for (size_t rank = least; rank < LEASE_RANKS; rank++) {
        const struct timer *first = heap_first(&clock->deadlines[rank]);
        if (first) next_ms = lesser(next_ms, first->at_ms);
    }
    return next_ms;
}

uint64_t lease_clock_next_ms(const struct lease_clock *clock)
{
    return lease_clock_next_of_rank_ms(clock, RANK_PLAIN);
}

/* Applies the pauses to one slice of the earliest deadlines. Returns true if the earliest one is then final. */
static bool settle_first(struct lease_clock *clock, const struct heap *deadlines)
{
    for (size_t i = 0; i < thresholds.loaded_leases; i++) {
        struct timer *first = heap_first(deadlines);
        if (!first || !catch_up(clock, CONTAINER_OF(first, struct timed_lease, deadline))) return true;
    }
    return false;
}

static struct lease_expire_item mark_expiring(struct lease_clock *clock, struct timed_lease *timed)
{
    heap_remove(&clock->deadlines[timed->rank], &timed->deadline);
    timed->expiring = true;
    return (struct lease_expire_item){timed->lease, timed->generation};
}

size_t lease_clock_due(struct lease_clock *clock, uint64_t by_ms, struct lease_expire_item *items, size_t max)
{
    size_t count = 0;
    for (size_t rank = LEASE_RANKS; rank--;) {
        const struct heap *deadlines = &clock->deadlines[rank];
        for (struct timer *first; count < max && settle_first(clock, deadlines) &&
                                  (first = heap_first(deadlines)) && first->at_ms <= by_ms;)
            items[count++] = mark_expiring(clock, CONTAINER_OF(first, struct timed_lease, deadline));
    }
    return count;
}

bool lease_clock_take_due(struct lease_clock *clock, uint64_t lease, uint64_t by_ms,
                          struct lease_expire_item *item)
{
    struct timed_lease spare;
    const struct timed_lease *found = timed_find(clock, lease, &spare);
    /* A dormant lease that is not due must stay out of the memory. */
    if (!found || found->expiring || (found->dormant && found->deadline.at_ms > by_ms)) return false;
    struct timed_lease *timed = timed_fetch(clock, lease);
    raise_rank(clock, timed, RANK_GRANT);
    catch_up(clock, timed);
    if (timed->deadline.at_ms > by_ms) return false;
    *item = mark_expiring(clock, timed);
    return true;
}

void lease_clock_not_proposed(struct lease_clock *clock, const struct lease_expire_item *items, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        struct timed_lease *timed = map_get(&clock->leases, items[i].lease);
        if (!timed || !timed->expiring || timed->generation != items[i].generation) continue;
        timed->expiring = false;
        set_deadline(clock, timed, timed->deadline.at_ms);
    }
}

/* If the list is full, its shortest pause counts as having happened now. */
void lease_clock_gap(struct lease_clock *clock, uint64_t gap_ms, uint64_t now_ms)
{
    if (!clock->leading) return;
    lease_time_pause(clock, gap_ms, now_ms);
    while (clock->longest_count && clock->longest[clock->longest_count - 1].ms <= gap_ms)
        clock->longest_count--;
    if (clock->longest_count == PAUSES_MAX) gap_ms = clock->longest[--clock->longest_count].ms;
    clock->longest[clock->longest_count++] = (struct pause){++clock->pauses, gap_ms};
    for (size_t rank = 0; rank < LEASE_RANKS; rank++) settle_first(clock, &clock->deadlines[rank]);
}

/* --- silent leases --- */

/* A look that finds a lease renewed is put off: renewals move no look. */
size_t lease_clock_silent(struct lease_clock *clock, uint64_t now_ms, struct lease_silent_item *items,
                          size_t max)
{
    size_t count = 0, left = max + thresholds.loaded_leases;
    for (struct timer *first;
         count < max && left-- && (first = heap_first(&clock->looks)) && first->at_ms <= now_ms;) {
        struct timed_lease *timed = CONTAINER_OF(first, struct timed_lease, look);
        uint64_t since_ms = timed->over_ms - timed->ttl_ms;
        bool over = timed->expiring || timed->over_ms <= now_ms;
        /* since_ms may be before the machine began: then it is "negative" */
        if (!timed->silent && !over && timed->over_ms + silence_of(clock, timed) > now_ms + timed->ttl_ms) {
            look_later(clock, timed, since_ms);
            continue;
        }
        bool notes = !over && !timed->heard;
        timed->silent |= notes; /* This shortens the time until the next check. */
        look_later(clock, timed, now_ms);
        if (!notes) continue;
        if (is_crowded_for(clock, timed)) nominate(clock, timed, now_ms);
        items[count++] = checkpoint(clock, timed, now_ms);
    }
    return count;
}

bool lease_clock_hear(struct lease_clock *clock, uint64_t lease, uint64_t arrived_ms)
{
    struct timed_lease *timed = timed_fetch(clock, lease);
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

bool lease_clock_last_contact(struct lease_clock *clock, uint64_t lease, int64_t *at_ms)
{
    const struct timed_lease *timed = timed_fetch(clock, lease);
    if (timed) *at_ms = (int64_t)timed->over_ms - (int64_t)timed->ttl_ms;
    return timed && !timed->expiring;
}

void lease_clock_set_last_contact(struct lease_clock *clock, uint64_t lease, int64_t at_ms, uint64_t now_ms)
{
    struct timed_lease *timed = map_get(&clock->leases, lease);
    if (!timed || timed->dormant || timed->overdue) return;
    int64_t over_ms = at_ms + (int64_t)timed->ttl_ms,
            silent_ms = at_ms + (int64_t)(lesser(timed->ttl_ms, LEASE_TTL_MAX_MS) / 2);
    uint64_t earliest_ms = lesser(timed->deadline.at_ms, now_ms + TAKEOVER_HEARTBEATS * clock->heartbeat_ms);
    if (!timed->expiring && over_ms < (int64_t)timed->over_ms)
        shorten(clock, timed, over_ms > 0 ? (uint64_t)over_ms : 0);
    if (timed->deadline.at_ms < earliest_ms) set_deadline(clock, timed, earliest_ms);
    if (!timed->silent && silent_ms < (int64_t)timed->look.at_ms)
        look_at(clock, timed, silent_ms > (int64_t)now_ms ? (uint64_t)silent_ms : now_ms);
}

bool lease_clock_announce(struct lease_clock *clock, uint64_t lease, uint64_t now_ms)
{
    if (lease && timed_is_left_dormant(clock, lease)) return true;
    struct timed_lease *timed = timed_fetch(clock, lease);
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
    timed->pauses = clock->pauses;
    timed->over_ms = runs_out ? now_ms : timed->over_ms - by_ms;
    set_deadline(clock, timed, runs_out ? now_ms : deadline_of(clock, timed));
}

size_t lease_clock_count(const struct lease_clock *clock)
{
    return clock->leases.count;
}

void lease_clock_check(const struct lease_clock *clock)
{
    size_t timed_count = 0, dormant_count = 0, aging_count = 0;
    CHECK(clock->leading || clock->leases.count == 0);
    for (size_t i = 0; i < clock->leases.capacity; i++) {
        const struct timed_lease *timed = clock->leases.slots[i].value;
        if (!timed) continue;
        CHECK(timed->lease == clock->leases.slots[i].key && timed->expiring == (timed->deadline.place == 0));
        CHECK(timed->expiring || timed->deadline.at_ms >= deadline_of(clock, timed));
        CHECK(timed->noted || !(timed->dormant || timed->silent || timed->aging));
        aging_count += timed->aging;
        timed_count += !timed->expiring;
        dormant_count += timed->dormant;
    }
    for (size_t rank = 0; rank < LEASE_RANKS; rank++) timed_count -= clock->deadlines[rank].count;
    CHECK(timed_count == 0 && dormant_count == clock->dormant_loaded && aging_count == clock->aging_count);
}
