/* The leader's deadlines: a map from lease to its facts, a heap of deadlines, and one of the times at which
 * to look whether a lease is silent.
 *
 * Invariants: 1. every lease in the map that is not expiring is in the heap of deadlines, no other is. 2.
 * when it does not lead that map is empty. 3. a lease whose row says what it has left, or is about to, is
 * `noted`: until lease.heard is applied no renewal of it is answered. 4. A lease that is not in the map has ended, or
 * has the times that `describe` derives from its row. */
#include "coord/lease/lease_clock.h"

#include "base/buffer.h"
#include "base/check.h"
#include "base/heap.h"
#include "base/map.h"
#include "base/memory.h"
#include "base/min_max.h"
#include "coord/lease/lease_dormant.h"
#include "coord/thresholds.h"

enum {
    STORM = 500, /* leases due within a second of the clock, from which on they are spread */
    SPREAD_MAX_MS = 60 * 1000,
    HASTE_MAX = 7,
    SPREAD_SECONDS_MAX = 65536,
    PAUSES_MAX = 16,
    IDLE_HEARTBEATS =
        5, /* A lease stays in memory at least this long, so that a waiting renewal can finish. */
    AHEAD_HEARTBEATS = 10,   /* A dormant lease is loaded this long before it is due. */
    DUE_SLICES = 4,          /* The slices of dormant leases that may wait in memory for their expiry. */
    UNRENEWED_FACTOR = 5,    /* See is_crowded_for. */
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
    uint32_t pauses; /* The deadline reflects the pauses up to this one. */
    bool expiring : 1;
    bool noted : 1, heard : 1; /* heard: and renewed since */
    bool first : 1;            /* nobody renewed it since this leader began */
    bool renewed : 1;          /* This leader has renewed it, or an entry has touched it. */
    bool candidate : 1; /* `look` is in the heap of candidates for dormancy, and not in that of looks. */
    bool dormant : 1;
};

struct lease_clock {
    uint64_t heartbeat_ms;
    uint64_t backlog_ms;   /* See lease_clock_set_backlog. */
    uint64_t started_ms;   /* The latest time at which a TTL began without a read round. */
    uint64_t confirmed_ms; /* See lease_clock_confirm. */
    bool leading;
    unsigned haste; /* see silence_of */
    struct map leases;
    struct heap deadlines, looks, candidates;
    struct rows *rows;
    uint64_t began_ms, began_time_ms; /* The start of the term, and the lease time at that moment. */
    size_t capacity;
    bool dormancy;
    struct {
        uint64_t last, next_ms; /* The pass continues after this lease at this time. */
        bool skipped;           /* This pass has left a lease in the rows. */
        bool complete;          /* An earlier pass has left none. */
        struct map per_second;  /* second + 1 -> how many leases are due in it */
    } scan;
    struct lease_due due; /* The dormant leases before this place are in memory. */
    size_t dormant_loaded;
    struct pause {
        uint32_t number;
        uint64_t ms;
    } longest[PAUSES_MAX]; /* Each is longer than all later pauses. */
    size_t longest_count;
    uint32_t pauses, pauses_at_load;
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
    heap_free(&clock->candidates);
    buffer_free(&clock->heard);
    map_free(&clock->scan.per_second);
    *clock = (struct lease_clock){.heartbeat_ms = clock->heartbeat_ms, .confirmed_ms = clock->confirmed_ms};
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
    if (timed->dormant && !timed->over_ms) return 0; /* Its TTL ran out before this machine started. */
    return timed->over_ms + lease_margin_ms(timed->ttl_ms, clock->heartbeat_ms);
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
    heap_set(&clock->deadlines, &timed->deadline, deadline_ms);
    return true;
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

static void clear_look(struct lease_clock *clock, struct timed_lease *timed)
{
    heap_remove(timed->candidate ? &clock->candidates : &clock->looks, &timed->look);
    timed->candidate = false;
}

static void look_at(struct lease_clock *clock, struct timed_lease *timed, uint64_t at_ms)
{
    if (timed->candidate) clear_look(clock, timed);
    heap_set(&clock->looks, &timed->look, at_ms);
}

static void look_later(struct lease_clock *clock, struct timed_lease *timed, uint64_t since_ms)
{
    look_at(clock, timed, since_ms + silence_of(clock, timed));
}

/* The renewal of a dormant lease costs a log entry. The likelier a renewal is, the fuller the memory must be. */
static bool is_crowded_for(const struct lease_clock *clock, const struct timed_lease *timed)
{
    size_t most = clock->capacity / 2, resident = thresholds.resident_leases;
    if (!timed->renewed) most = lesser(most, UNRENEWED_FACTOR * resident);
    if (timed->noted || (!timed->renewed && timed->ttl_ms > LEASE_TTL_MAX_MS)) most = lesser(most, resident);
    return clock->dormancy && timed->ttl_ms > thresholds.short_lease_ms &&
           clock->leases.count - clock->dormant_loaded > most;
}

static void nominate(struct lease_clock *clock, struct timed_lease *timed, uint64_t at_ms)
{
    clear_look(clock, timed);
    timed->candidate = true;
    heap_set(&clock->candidates, &timed->look, at_ms);
}

/* Deadlines only rise. */
static void contact(struct lease_clock *clock, struct timed_lease *timed, uint64_t at_ms)
{
    catch_up(clock, timed);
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
    timed->pauses = clock->pauses;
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
    timed->renewed = generation != lease >> LEASE_ENTRY_BITS;
    clock->dormant_loaded -= timed->dormant;
    timed->dormant = false;
    contact(clock, timed, now_ms);
    record_pace(timed, now_ms);
    allow_promise(timed, clock->backlog_ms ? clock->backlog_ms : now_ms);
    if (is_crowded_for(clock, timed))
        nominate(clock, timed, now_ms + IDLE_HEARTBEATS * clock->heartbeat_ms);
    else if (!timed->look.place)
        look_later(clock, timed, now_ms);
}

static void forget(struct lease_clock *clock, uint64_t lease)
{
    struct timed_lease *timed = map_remove(&clock->leases, lease);
    if (!timed) return;
    heap_remove(&clock->deadlines, &timed->deadline);
    clear_look(clock, timed);
    clock->dormant_loaded -= timed->dormant;
    free(timed);
}

/* A renewal that waits for lease.heard raises over_ms again, and must not uncover the earlier promised_ms. */
static void shorten(struct lease_clock *clock, struct timed_lease *timed, uint64_t over_ms)
{
    timed->over_ms = over_ms;
    timed->promised_ms = lesser(timed->promised_ms, over_ms);
    heap_set(&clock->deadlines, &timed->deadline, deadline_of(clock, timed));
}

/* --- leases that are not in memory --- */

/* Only the numbers of the row are valid afterwards. */
static bool read_row(const struct lease_clock *clock, uint64_t lease, struct lease_row *row)
{
    struct arena arena = {0};
    bool found = lease_get(&(struct apply){.rows = clock->rows, .arena = &arena}, lease, row);
    arena_free(&arena);
    return found;
}

static bool is_unloaded(const struct lease_clock *clock, uint64_t lease, struct lease_row *row)
{
    return clock->leading && read_row(clock, lease, row) && (row->dormant_ms || !clock->scan.complete);
}

/* Returns the leader's time, which may be negative, for a lease time. */
static int64_t local_ms(const struct lease_clock *clock, uint64_t time_ms)
{
    return (int64_t)(clock->began_ms + time_ms - clock->began_time_ms);
}

/* The result is the same at any time in the term, so a report of it holds when the lease is loaded. */
static struct timed_lease describe(const struct lease_clock *clock, const struct lease_row *row)
{
    struct timed_lease timed = {.lease = row->id,
                                .ttl_ms = row->ttl_ms,
                                .generation = row->generation,
                                .contact_ms = clock->began_ms,
                                .first = true,
                                .renewed = row->generation != row->id >> LEASE_ENTRY_BITS};
    timed.noted = row->left_ms != 0;
    timed.over_ms = clock->began_ms + (row->left_ms ? row->left_ms : row->ttl_ms);
    timed.deadline.at_ms = deadline_of(clock, &timed);
    if (row->dormant_ms) {
        int64_t over_ms = local_ms(clock, lease_dormant_over_ms(clock->rows, row));
        int64_t deadline_ms = over_ms + (int64_t)lease_margin_ms(row->ttl_ms, clock->heartbeat_ms);
        timed.dormant = timed.noted = true;
        timed.pauses = clock->pauses_at_load;
        timed.over_ms = over_ms > 0 ? (uint64_t)over_ms : 0;
        timed.deadline.at_ms = deadline_ms > 0 ? (uint64_t)deadline_ms : 0;
    }
    timed.promised_ms = timed.over_ms;
    return timed;
}

static uint64_t spread_ms(struct lease_clock *clock, const struct timed_lease *timed)
{
    uint64_t second = timed->deadline.at_ms / 1000 + 1;
    uintptr_t count = (uintptr_t)map_get(&clock->scan.per_second, second) + 1;
    if (clock->scan.per_second.count < SPREAD_SECONDS_MAX)
        map_put(&clock->scan.per_second, second, (void *)count);
    if (count <= STORM) return 0;
    return (timed->lease * 0x9e3779b97f4a7c15u >> 20) % (lesser(timed->ttl_ms / 10, SPREAD_MAX_MS) + 1);
}

static struct timed_lease *load(struct lease_clock *clock, const struct lease_row *row)
{
    struct timed_lease *timed = add(clock, row->id);
    *timed = describe(clock, row);
    clock->dormant_loaded += timed->dormant;
    heap_set(&clock->deadlines, &timed->deadline,
             timed->deadline.at_ms + (timed->dormant ? 0 : spread_ms(clock, timed)));
    if (!timed->dormant) look_later(clock, timed, clock->began_ms);
    return timed;
}

/* Returns NULL if the lease has ended. A lease that is not in memory is described in *spare. */
static const struct timed_lease *find(const struct lease_clock *clock, uint64_t lease,
                                      struct timed_lease *spare)
{
    const struct timed_lease *timed = lease ? map_get(&clock->leases, lease) : NULL;
    struct lease_row row;
    if (timed || !is_unloaded(clock, lease, &row)) return timed;
    *spare = describe(clock, &row);
    return spare;
}

/* Like find, but loads the lease. A dormant lease leaves the memory only through an entry, which must then follow. */
static struct timed_lease *fetch(struct lease_clock *clock, uint64_t lease)
{
    struct timed_lease *timed = lease ? map_get(&clock->leases, lease) : NULL;
    struct lease_row row;
    return timed || !is_unloaded(clock, lease, &row) ? timed : load(clock, &row);
}

static bool is_left_dormant(const struct lease_clock *clock, uint64_t lease)
{
    return clock->leading && !map_get(&clock->leases, lease) && lease_is_dormant(clock->rows, lease);
}

/* If leases cannot become dormant and fill half of the memory, those with distant deadlines wait for a later pass. */
static void scan_row(struct lease_clock *clock, const struct lease_row *row, uint64_t now_ms)
{
    struct timed_lease *timed = map_get(&clock->leases, row->id);
    if (!timed && clock->leases.count >= clock->capacity / 2 &&
        describe(clock, row).over_ms > now_ms + thresholds.short_lease_ms) {
        clock->scan.skipped = true;
        return;
    }
    if (!timed) timed = load(clock, row);
    if (!timed->candidate && is_crowded_for(clock, timed)) nominate(clock, timed, now_ms);
}

static bool scan_slice(struct lease_clock *clock, struct arena *arena, uint64_t now_ms)
{
    struct lease_row row;
    for (size_t i = 0; i < thresholds.loaded_leases; i++) {
        if (clock->scan.next_ms > now_ms || clock->leases.count >= clock->capacity) return false;
        if (lease_next_awake(clock->rows, arena, clock->scan.last, &row)) {
            scan_row(clock, &row, now_ms);
            clock->scan.last = row.id;
            continue;
        }
        clock->scan.complete |= !clock->scan.skipped;
        clock->scan.next_ms = clock->scan.complete ? UINT64_MAX : now_ms + thresholds.short_lease_ms / 2;
        clock->scan.last = 0;
        clock->scan.skipped = false;
        map_free(&clock->scan.per_second);
        return false;
    }
    return true;
}

bool lease_clock_load(struct lease_clock *clock, uint64_t now_ms)
{
    struct arena arena = {0};
    bool more = scan_slice(clock, &arena, now_ms);
    arena_free(&arena);
    return more;
}

static void seek_due(struct lease_clock *clock)
{
    if (!lease_due_seek(clock->rows, &clock->due)) clock->due.at_ms = UINT64_MAX;
}

/* After a restore, a lease can be far from due when the index lists it. It then becomes dormant again. */
bool lease_clock_load_due(struct lease_clock *clock, uint64_t now_ms)
{
    uint64_t by_ms = now_ms + AHEAD_HEARTBEATS * clock->heartbeat_ms;
    size_t count = 0, most = (size_t)DUE_SLICES * thresholds.loaded_leases;
    for (; count < thresholds.loaded_leases && clock->due.at_ms <= lease_clock_time_ms(clock, by_ms);
         count++) {
        if (clock->dormant_loaded >= most) break;
        struct timed_lease *timed = fetch(clock, clock->due.lease);
        if (timed && timed->dormant && deadline_of(clock, timed) > by_ms + clock->heartbeat_ms)
            nominate(clock, timed, now_ms);
        clock->due.lease++;
        seek_due(clock);
    }
    clock->pauses_at_load = clock->pauses;
    return count == thresholds.loaded_leases;
}

bool lease_clock_is_loaded(const struct lease_clock *clock)
{
    return clock->scan.complete;
}

void lease_clock_set_rows(struct lease_clock *clock, struct rows *rows)
{
    clock->rows = rows;
}

/* When dormancy begins, a new pass finds the candidates among the leases in memory. */
void lease_clock_set_capacity(struct lease_clock *clock, size_t capacity, bool dormancy)
{
    if (dormancy && !clock->dormancy) {
        clock->scan.last = clock->scan.next_ms = 0;
        clock->scan.skipped = false;
    }
    clock->capacity = capacity;
    clock->dormancy = dormancy;
}

void lease_clock_start_leading(struct lease_clock *clock, struct rows *rows, struct arena *arena,
                               uint64_t term, uint64_t now_ms)
{
    CHECK(!clock->leading);
    uint64_t dice = term * 0x9e3779b97f4a7c15u >> 32;
    for (clock->haste = 0; clock->haste < HASTE_MAX && !(dice >> clock->haste & 1);) clock->haste++;
    clock->leading = true;
    clock->rows = rows;
    clock->backlog_ms = 0;
    clock->capacity = SIZE_MAX;
    clock->began_ms = clock->started_ms = now_ms;
    clock->began_time_ms = lease_stored_time_ms(rows);
    seek_due(clock);
    scan_slice(clock, arena, now_ms);
}

/* --- deadlines --- */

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
    const struct timed_lease *timed = find(clock, lease, &spare);
    return !timed ? LEASE_GONE : timed->expiring ? LEASE_EXPIRING : LEASE_ALIVE;
}

bool lease_clock_renew(struct lease_clock *clock, uint64_t lease, uint64_t arrived_ms)
{
    struct timed_lease *timed = fetch(clock, lease);
    if (!timed || timed->expiring) return false;
    CHECK(!timed->noted);
    timed->first = false;
    timed->renewed = true;
    contact(clock, timed, arrived_ms);
    record_pace(timed, arrived_ms);
    allow_promise(timed, arrived_ms);
    lease_clock_confirm(clock, arrived_ms);
    return true;
}

uint64_t lease_clock_remaining(const struct lease_clock *clock, uint64_t lease, uint64_t now_ms)
{
    struct timed_lease spare;
    const struct timed_lease *timed = find(clock, lease, &spare);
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

/* Applies the pauses to one slice of the earliest deadlines. Returns true if the earliest one is then final. */
static bool settle_first(struct lease_clock *clock)
{
    for (size_t i = 0; i < thresholds.loaded_leases; i++) {
        struct timer *first = heap_first(&clock->deadlines);
        if (!first || !catch_up(clock, CONTAINER_OF(first, struct timed_lease, deadline))) return true;
    }
    return false;
}

size_t lease_clock_due(struct lease_clock *clock, uint64_t by_ms, struct lease_expire_item *items, size_t max)
{
    size_t count = 0;
    for (struct timer *first; count < max && settle_first(clock) && (first = heap_first(&clock->deadlines)) &&
                              first->at_ms <= by_ms;) {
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

/* If the list is full, its shortest pause counts as having happened now. */
void lease_clock_gap(struct lease_clock *clock, uint64_t gap_ms)
{
    if (!clock->leading) return;
    while (clock->longest_count && clock->longest[clock->longest_count - 1].ms <= gap_ms)
        clock->longest_count--;
    if (clock->longest_count == PAUSES_MAX) gap_ms = clock->longest[--clock->longest_count].ms;
    clock->longest[clock->longest_count++] = (struct pause){++clock->pauses, gap_ms};
    settle_first(clock);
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
        if (is_crowded_for(clock, timed)) nominate(clock, timed, now_ms);
        items[count++] = (struct lease_silent_item){timed->lease, timed->generation, left_ms};
    }
    return count;
}

bool lease_clock_hear(struct lease_clock *clock, uint64_t lease, uint64_t arrived_ms)
{
    struct timed_lease *timed = fetch(clock, lease);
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

/* --- dormant leases --- */

uint64_t lease_clock_time_ms(const struct lease_clock *clock, uint64_t now_ms)
{
    return clock->began_time_ms + now_ms - clock->began_ms;
}

static bool may_become_dormant(const struct lease_clock *clock, const struct timed_lease *timed,
                               uint64_t now_ms)
{
    struct lease_row row;
    if (timed->expiring || timed->heard) return false;
    return timed->dormant || (timed->over_ms > now_ms && is_crowded_for(clock, timed) &&
                              read_row(clock, timed->lease, &row) && lease_can_be_dormant(&row));
}

/* A lease stays a candidate until its entry is applied, because proposing that can fail. */
size_t lease_clock_idle(struct lease_clock *clock, uint64_t now_ms, struct lease_silent_item *items,
                        size_t max)
{
    size_t count = 0, left = max + thresholds.loaded_leases;
    for (struct timer *first;
         count < max && left-- && (first = heap_first(&clock->candidates)) && first->at_ms <= now_ms;) {
        struct timed_lease *timed = CONTAINER_OF(first, struct timed_lease, look);
        uint64_t left_ms = timed->over_ms - lesser(timed->over_ms, now_ms);
        if (!may_become_dormant(clock, timed, now_ms)) {
            look_at(clock, timed, timed->noted ? now_ms + silence_of(clock, timed) : now_ms);
            continue;
        }
        nominate(clock, timed, now_ms + IDLE_HEARTBEATS * clock->heartbeat_ms);
        if (left_ms > timed->ttl_ms) continue; /* It was renewed after now_ms. */
        timed->noted = true;
        items[count++] = (struct lease_silent_item){timed->lease, timed->generation, left_ms};
    }
    return count;
}

void lease_clock_follow_dormant(struct lease_clock *clock, uint64_t lease)
{
    struct timed_lease *timed = map_get(&clock->leases, lease);
    struct lease_row row;
    CHECK(read_row(clock, lease, &row));
    uint64_t due_ms = lease_due_of(&row).at_ms;
    if (due_ms <= clock->due.at_ms) clock->due = (struct lease_due){due_ms, 0};
    if (!timed || !(timed->heard || timed->expiring)) {
        forget(clock, lease);
        return;
    }
    clear_look(clock, timed); /* The entry that renews or ends it is on its way. */
    clock->dormant_loaded += !timed->dormant;
    timed->dormant = true;
}

/* --- the times that all nodes keep --- */

uint64_t lease_clock_generation(struct lease_clock *clock, uint64_t lease)
{
    const struct timed_lease *timed = is_left_dormant(clock, lease) ? NULL : fetch(clock, lease);
    return timed ? timed->generation : 0;
}

bool lease_clock_is_long(const struct lease_clock *clock, uint64_t lease)
{
    const struct timed_lease *timed = map_get(&clock->leases, lease);
    return timed && timed->ttl_ms > thresholds.short_lease_ms;
}

void lease_clock_set_last_contact(struct lease_clock *clock, uint64_t lease, int64_t at_ms, uint64_t now_ms)
{
    struct timed_lease *timed = map_get(&clock->leases, lease);
    if (!timed || timed->dormant) return;
    int64_t over_ms = at_ms + (int64_t)timed->ttl_ms,
            silent_ms = at_ms + (int64_t)(lesser(timed->ttl_ms, LEASE_TTL_MAX_MS) / 2);
    uint64_t earliest_ms = lesser(timed->deadline.at_ms, now_ms + TAKEOVER_HEARTBEATS * clock->heartbeat_ms);
    if (!timed->expiring && over_ms < (int64_t)timed->over_ms)
        shorten(clock, timed, over_ms > 0 ? (uint64_t)over_ms : 0);
    if (timed->deadline.at_ms < earliest_ms) heap_set(&clock->deadlines, &timed->deadline, earliest_ms);
    if (!timed->noted && silent_ms < (int64_t)timed->look.at_ms)
        look_at(clock, timed, silent_ms > (int64_t)now_ms ? (uint64_t)silent_ms : now_ms);
}

bool lease_clock_announce(struct lease_clock *clock, uint64_t lease, uint64_t now_ms)
{
    if (lease && is_left_dormant(clock, lease)) return true;
    struct timed_lease *timed = fetch(clock, lease);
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
    heap_set(&clock->deadlines, &timed->deadline, runs_out ? now_ms : deadline_of(clock, timed));
}

size_t lease_clock_count(const struct lease_clock *clock)
{
    return clock->leases.count;
}

size_t lease_clock_dormant_count(const struct lease_clock *clock)
{
    bool may_exist = clock->leading && (clock->dormant_loaded || clock->due.at_ms != UINT64_MAX);
    return may_exist ? lease_dormant_count(clock->rows) : 0;
}

size_t lease_clock_total(const struct lease_clock *clock)
{
    return clock->leases.count - clock->dormant_loaded + lease_clock_dormant_count(clock);
}

void lease_clock_check(const struct lease_clock *clock)
{
    size_t timed_count = 0, dormant_count = 0;
    CHECK(clock->leading || clock->leases.count == 0);
    for (size_t i = 0; i < clock->leases.capacity; i++) {
        const struct timed_lease *timed = clock->leases.slots[i].value;
        if (!timed) continue;
        CHECK(timed->lease == clock->leases.slots[i].key && timed->expiring == (timed->deadline.place == 0));
        CHECK(timed->expiring || timed->deadline.at_ms >= deadline_of(clock, timed));
        CHECK(!timed->dormant || timed->noted);
        timed_count += !timed->expiring;
        dormant_count += timed->dormant;
    }
    CHECK(timed_count == clock->deadlines.count && dormant_count == clock->dormant_loaded);
}
