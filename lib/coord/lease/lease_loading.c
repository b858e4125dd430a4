/* The part of the lease clock that moves leases between the rows and the memory (steps 1 and 10 of README.md). */
#include "base/check.h"
#include "coord/lease/lease_dormant.h"
#include "coord/lease/timed_lease.h"

enum {
    STORM = 500, /* Above this many leases that are due within one second, their deadlines are spread. */
    SPREAD_MAX_MS = 60 * 1000,
    SPREAD_SECONDS_MAX = 65536,
    HASTE_MAX = 7,
    AHEAD_HEARTBEATS = 10, /* A dormant lease is loaded this long before it is due. */
    DUE_SLICES = 4         /* The slices of dormant leases that may wait in memory for their expiry. */
};

/* --- reading rows --- */

/* Only the numbers of the row are valid afterwards. */
static bool read_row(const struct lease_clock *clock, uint64_t lease, struct lease_row *row)
{
    struct arena arena = {0};
    bool found = lease_get_running(&(struct apply){.rows = clock->rows, .arena = &arena}, lease, row);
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
    return (int64_t)(clock->began_ms + clock->stopped_ms + time_ms - clock->began_time_ms);
}

/* Returns when the TTL runs out. An aging lease ignores this leader's pauses, to which step 5 applies. */
static int64_t inherited_over_ms(const struct lease_clock *clock, const struct lease_row *row)
{
    if (row->dormant_ms) return local_ms(clock, lease_dormant_over_ms(clock->rows, row));
    uint64_t aged_ms = row->aging_ms ? clock->began_time_ms - lesser(clock->began_time_ms, row->aging_ms) : 0;
    return (int64_t)(clock->began_ms + (row->left_ms ? row->left_ms : row->ttl_ms) - aged_ms);
}

/* The result never becomes earlier within the term, so a report of it holds when the lease is loaded. */
static struct timed_lease describe(const struct lease_clock *clock, const struct lease_row *row)
{
    struct timed_lease timed = {.lease = row->id,
                                .ttl_ms = row->ttl_ms,
                                .generation = row->generation,
                                .contact_ms = clock->began_ms,
                                .first = true,
                                .renewed = row->generation != row->id >> LEASE_ENTRY_BITS};
    int64_t over_ms = inherited_over_ms(clock, row);
    int64_t deadline_ms = over_ms + (int64_t)lease_margin_ms(row->ttl_ms, clock->heartbeat_ms);
    timed.noted = row->left_ms != 0;
    timed.overdue = over_ms <= 0;
    timed.over_ms = timed.promised_ms = over_ms > 0 ? (uint64_t)over_ms : 0;
    timed.deadline.at_ms = deadline_ms > 0 ? (uint64_t)deadline_ms : 0;
    if (row->dormant_ms) {
        timed.dormant = timed.noted = true;
        timed.pauses = clock->pauses;
    }
    timed.silent =
        timed.noted && (!row->aging_ms || timed.overdue ||
                        timed.over_ms + silence_of(clock, &timed) <= clock->began_ms + row->ttl_ms);
    return timed;
}

static uint64_t spread_ms(struct lease_clock *clock, const struct timed_lease *timed)
{
    uint64_t second = timed->deadline.at_ms / 1000 + 1;
    uintptr_t count = (uintptr_t)map_get(&clock->scan.per_second, second) + 1;
    if (clock->scan.per_second.count < SPREAD_SECONDS_MAX)
        // NOLINTNEXTLINE(performance-no-int-to-ptr): the value is never dereferenced
        map_put(&clock->scan.per_second, second, (void *)count);
    if (count <= STORM) return 0;
    return (timed->lease * 0x9e3779b97f4a7c15u >> 20) % (lesser(timed->ttl_ms / 10, SPREAD_MAX_MS) + 1);
}

/* Step 8. Finds the time after which the lease was not renewed. A voter that has not applied the entry that woke a dormant
 * lease has ignored its renewals, so every copy must cover a lease that may have been dormant. */
static bool find_witnessed(const struct lease_clock *clock, const struct timed_lease *timed, int64_t *at_ms)
{
    const struct lease_witnesses *witnesses = &clock->witnesses;
    uintptr_t time = (uintptr_t)map_get(&witnesses->times, timed->lease);
    if (!time || timed->dormant || timed->generation > witnesses->covered) return false;
    *at_ms = (int64_t)time + witnesses->offset_ms;
    return timed->generation <= witnesses->covered_by_all || timed->ttl_ms <= thresholds.short_lease_ms;
}

static void shorten_if_witnessed(struct lease_clock *clock, const struct timed_lease *timed)
{
    int64_t at_ms;
    if (find_witnessed(clock, timed, &at_ms))
        lease_clock_set_last_contact(clock, timed->lease, at_ms, clock->began_ms);
}

/* A node's session gets its grants without being touched. */
void timed_classify(struct lease_clock *clock, struct timed_lease *timed)
{
    struct lease_row row;
    if (timed->rank == RANK_GRANT) return;
    enum lease_contents contents = lease_contents_of(clock->rows, timed->lease);
    if (contents == CONTAINS_GRANT ||
        (contents == CONTAINS_NOTHING && read_row(clock, timed->lease, &row) && row.kind == LEASE_SESSION))
        raise_rank(clock, timed, RANK_GRANT);
}

/* The rank of a dormant lease is that of its index. */
static struct timed_lease *load(struct lease_clock *clock, const struct lease_row *row)
{
    struct timed_lease *timed = add(clock, row->id);
    *timed = describe(clock, row);
    set_aging(clock, timed, row->aging_ms);
    clock->dormant_loaded += timed->dormant;
    if (timed->dormant) {
        set_deadline(clock, timed, timed->deadline.at_ms);
        return timed;
    }
    if (row->kind != LEASE_OWN)
        raise_rank(clock, timed, row->kind == LEASE_NAMED ? RANK_INHERITED : RANK_GRANT);
    timed_classify(clock, timed);
    set_deadline(clock, timed, timed->deadline.at_ms + spread_ms(clock, timed));
    look_later(clock, timed, clock->began_ms);
    if (timed->aging && !timed->silent) /* Its silence began before this term. */
        look_at(clock, timed, timed->over_ms + silence_of(clock, timed) - timed->ttl_ms);
    shorten_if_witnessed(clock, timed);
    return timed;
}

const struct timed_lease *timed_find(const struct lease_clock *clock, uint64_t lease,
                                     struct timed_lease *spare)
{
    const struct timed_lease *timed = lease ? map_get(&clock->leases, lease) : NULL;
    struct lease_row row;
    int64_t at_ms;
    if (timed || !is_unloaded(clock, lease, &row)) return timed;
    *spare = describe(clock, &row);
    if (find_witnessed(clock, spare, &at_ms)) {
        int64_t over_ms = at_ms + (int64_t)spare->ttl_ms;
        spare->promised_ms = lesser(spare->promised_ms, over_ms > 0 ? (uint64_t)over_ms : 0);
    }
    return spare;
}

struct timed_lease *timed_fetch(struct lease_clock *clock, uint64_t lease)
{
    struct timed_lease *timed = lease ? map_get(&clock->leases, lease) : NULL;
    struct lease_row row;
    return timed || !is_unloaded(clock, lease, &row) ? timed : load(clock, &row);
}

bool timed_is_left_dormant(const struct lease_clock *clock, uint64_t lease)
{
    return clock->leading && !map_get(&clock->leases, lease) && lease_is_dormant(clock->rows, lease);
}

/* If leases cannot become dormant and fill half of the memory, those with distant deadlines wait for a later pass. */
static void scan_row(struct lease_clock *clock, const struct lease_row *row, uint64_t now_ms)
{
    struct timed_lease *timed = map_get(&clock->leases, row->id);
    if (!timed && clock->leases.count >= clock->capacity / 2 && !map_get(&clock->witnesses.times, row->id) &&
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
    /* The leases of two terms may not fit into the memory. */
    if (!lease_clock_free_forgotten(clock, thresholds.loaded_leases)) return true;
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
        map_free(&clock->witnesses.times);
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

/* A lease that the witnesses shorten is not due before the takeover has ended. */
bool lease_clock_must_load(const struct lease_clock *clock, uint64_t now_ms)
{
    return clock->witnesses.times.count &&
           now_ms >= clock->began_ms + TAKEOVER_HEARTBEATS * clock->heartbeat_ms;
}

static void seek_due(struct lease_clock *clock, enum lease_rank rank)
{
    if (!lease_due_seek(clock->rows, rank, &clock->due[rank])) clock->due[rank].at_ms = UINT64_MAX;
}

/* Each rank may use more memory than those below it, so their backlog cannot keep it out. After a restore, a lease can be
 * far from due when the index lists it. It then becomes dormant again. */
static bool load_next_due(struct lease_clock *clock, enum lease_rank rank, uint64_t now_ms)
{
    uint64_t by_ms = now_ms + AHEAD_HEARTBEATS * clock->heartbeat_ms;
    if (clock->due[rank].at_ms > lease_clock_time_ms(clock, by_ms) ||
        clock->dormant_loaded >= ((size_t)DUE_SLICES + rank) * thresholds.loaded_leases)
        return false;
    struct timed_lease *timed = timed_fetch(clock, clock->due[rank].lease);
    if (timed) raise_rank(clock, timed, rank);
    if (timed && timed->dormant && deadline_of(clock, timed) > by_ms + clock->heartbeat_ms)
        nominate(clock, timed, now_ms);
    clock->due[rank].lease++;
    seek_due(clock, rank);
    return true;
}

bool lease_clock_load_due(struct lease_clock *clock, uint64_t now_ms)
{
    size_t count = 0;
    for (enum lease_rank rank = LEASE_RANKS; rank--;)
        while (count < thresholds.loaded_leases && load_next_due(clock, rank, now_ms)) count++;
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
    for (enum lease_rank rank = RANK_PLAIN; rank < LEASE_RANKS; rank++) seek_due(clock, rank);
    scan_slice(clock, arena, now_ms);
}

void lease_clock_inherit(struct lease_clock *clock, struct lease_witnesses witnesses)
{
    clock->witnesses = witnesses;
    for (size_t i = 0; i < clock->leases.capacity; i++)
        if (clock->leases.slots[i].value) shorten_if_witnessed(clock, clock->leases.slots[i].value);
    if (clock->scan.complete) map_free(&clock->witnesses.times);
}

/* --- dormant leases --- */

uint64_t lease_clock_time_ms(const struct lease_clock *clock, uint64_t now_ms)
{
    return clock->began_time_ms + now_ms - lesser(now_ms, clock->began_ms + clock->stopped_ms);
}

/* The leases that become due in a short pause are in memory already. The lease time advances a little in every pause, so
 * a leader whose turns are all slow still expires leases. */
void lease_time_pause(struct lease_clock *clock, uint64_t gap_ms, uint64_t now_ms)
{
    if (gap_ms <= AHEAD_HEARTBEATS * clock->heartbeat_ms || !lease_clock_dormant_count(clock)) return;
    clock->stopped_ms += gap_ms - clock->heartbeat_ms;
    clock->started_ms = now_ms; /* A successor's lease time has not stopped. */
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
size_t lease_clock_idle(struct lease_clock *clock, uint64_t now_ms, struct lease_dormant_item *items,
                        size_t max)
{
    size_t count = 0, left = max + thresholds.loaded_leases;
    for (struct timer *first;
         count < max && left-- && (first = heap_first(&clock->candidates)) && first->at_ms <= now_ms;) {
        struct timed_lease *timed = CONTAINER_OF(first, struct timed_lease, look);
        uint64_t left_ms = timed->over_ms - lesser(timed->over_ms, now_ms);
        if (!may_become_dormant(clock, timed, now_ms)) {
            look_at(clock, timed, timed->silent ? now_ms + silence_of(clock, timed) : now_ms);
            continue;
        }
        nominate(clock, timed, now_ms + IDLE_HEARTBEATS * clock->heartbeat_ms);
        if (left_ms > timed->ttl_ms) continue; /* It was renewed after now_ms. */
        timed->noted = true;
        if (timed->dormant) timed_classify(clock, timed); /* Level 10 has stored no ranks. */
        items[count++] = (struct lease_dormant_item){timed->lease, timed->generation, left_ms, timed->rank};
    }
    return count;
}

static bool is_long_and_idle(const struct timed_lease *timed, uint64_t now_ms, uint64_t least_ms)
{
    if (timed->expiring || timed->heard || timed->dormant || timed->ttl_ms <= thresholds.short_lease_ms)
        return false;
    if (timed->interval_ms && now_ms <= timed->contact_ms + 2 * timed->interval_ms) return false;
    return timed->over_ms > now_ms && timed->over_ms + least_ms <= now_ms + timed->ttl_ms;
}

size_t lease_clock_long(struct lease_clock *clock, uint64_t now_ms, uint64_t least_ms, size_t *place,
                        struct lease_silent_item *items, size_t max)
{
    size_t count = 0;
    for (size_t left = thresholds.loaded_leases; left && count < max && *place < clock->leases.capacity;
         left--) {
        struct timed_lease *timed = clock->leases.slots[(*place)++].value;
        if (timed && !timed->aging && !timed->candidate && is_long_and_idle(timed, now_ms, least_ms))
            items[count++] = checkpoint(clock, timed, now_ms);
    }
    if (*place >= clock->leases.capacity) *place = SIZE_MAX;
    return count;
}

void lease_clock_follow_dormant(struct lease_clock *clock, const struct lease_dormant_item *item)
{
    uint64_t lease = item->lease;
    struct lease_due *due = &clock->due[lesser(item->rank, RANK_GRANT)];
    struct timed_lease *timed = map_get(&clock->leases, lease);
    struct lease_row row;
    CHECK(read_row(clock, lease, &row));
    uint64_t due_ms = lease_due_of(&row).at_ms;
    if (due_ms <= due->at_ms) *due = (struct lease_due){due_ms, 0};
    if (!timed || !(timed->heard || timed->expiring)) {
        forget(clock, lease);
        return;
    }
    clear_look(clock, timed); /* The entry that renews or ends it is on its way. */
    clock->dormant_loaded += !timed->dormant;
    timed->dormant = true;
}

static uint64_t first_due_ms(const struct lease_clock *clock)
{
    uint64_t at_ms = UINT64_MAX;
    for (size_t rank = 0; rank < LEASE_RANKS; rank++) at_ms = lesser(at_ms, clock->due[rank].at_ms);
    return at_ms;
}

uint64_t lease_clock_dormant_due_in_ms(const struct lease_clock *clock, uint64_t now_ms)
{
    uint64_t at_ms = clock->dormant_loaded ? 0 : first_due_ms(clock);
    return at_ms - lesser(at_ms, lease_clock_time_ms(clock, now_ms));
}

size_t lease_clock_dormant_count(const struct lease_clock *clock)
{
    bool may_exist = clock->leading && (clock->dormant_loaded || first_due_ms(clock) != UINT64_MAX);
    return may_exist ? lease_dormant_count(clock->rows) : 0;
}

bool lease_clock_needs_time(const struct lease_clock *clock)
{
    return clock->aging_count || lease_clock_dormant_count(clock);
}

size_t lease_clock_total(const struct lease_clock *clock)
{
    return clock->leases.count - clock->dormant_loaded + lease_clock_dormant_count(clock);
}
