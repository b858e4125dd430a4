/* The internals of the lease clock, which lease_clock.c and lease_loading.c share. */
#ifndef COORDD_COORD_LEASE_TIMED_LEASE_H
#define COORDD_COORD_LEASE_TIMED_LEASE_H

#include "base/buffer.h"
#include "base/heap.h"
#include "base/memory.h"
#include "base/min_max.h"
#include "coord/lease/lease_clock.h"
#include "coord/lease/lease_dormant.h"
#include "coord/thresholds.h"

enum {
    PAUSES_MAX = 16,
    /* A lease that stays silent is checkpointed again after this many halvings of the silence. */
    AGAIN_HASTE = 2,
    /* A lease stays in memory at least this long, so that a waiting renewal can finish. */
    IDLE_HEARTBEATS = 5,
    TAKEOVER_HEARTBEATS = 5, /* Followers need this long to resend their renewals to a new leader. */
    UNRENEWED_FACTOR = 5     /* See is_crowded_for. */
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
    bool noted : 1, heard : 1; /* `noted`: it is checkpointed. `heard`: a renewal has arrived since. */
    bool first : 1;            /* It has not been renewed since this leader began. */
    bool renewed : 1;          /* This leader has renewed it, or an entry has touched it. */
    bool candidate : 1; /* `look` is in the heap of candidates for dormancy, and not in that of looks. */
    bool dormant : 1;
    bool silent : 1;   /* It is checkpointed, and has been silent for as long as step 7 requires. */
    bool overdue : 1;  /* By its row, its TTL ran out before this machine started. */
    bool aging : 1;    /* Its checkpoint counts from a lease time (step 11). */
    unsigned rank : 2; /* An enum lease_rank, which selects the heap of `deadline`. It only rises. */
};

struct lease_clock {
    uint64_t heartbeat_ms;
    uint64_t backlog_ms;   /* See lease_clock_set_backlog. */
    uint64_t started_ms;   /* The latest time at which a TTL began without a read round. */
    uint64_t confirmed_ms; /* See lease_clock_confirm. */
    bool leading;
    unsigned haste; /* see silence_of */
    struct map leases;
    struct map forgotten; /* Those of an earlier term. Its capacity counts the slots that remain. */
    struct heap deadlines[LEASE_RANKS], looks, candidates;
    struct rows *rows;
    uint64_t began_ms, began_time_ms; /* The start of the term, and the lease time at that moment. */
    uint64_t stopped_ms;              /* How long the lease time has stood still in this term. */
    size_t capacity;
    bool dormancy;
    struct {
        uint64_t last, next_ms; /* The pass continues after this lease at this time. */
        bool skipped;           /* This pass has left a lease in the rows. */
        bool complete;          /* An earlier pass has left none. */
        struct map per_second;  /* second + 1 -> how many leases are due in it */
    } scan;
    struct lease_witnesses witnesses;  /* They are kept until the scan is complete. */
    struct lease_due due[LEASE_RANKS]; /* The dormant leases before these places are in memory. */
    size_t dormant_loaded, aging_count;
    struct pause {
        uint32_t number;
        uint64_t ms;
    } longest[PAUSES_MAX]; /* Each is longer than all later pauses. */
    size_t longest_count;
    uint32_t pauses;
    struct buffer heard; /* uint64_t: leases to be handed out by lease_clock_heard */
};

/* Returns NULL if the lease has ended. A lease that is not in memory is described in *spare. */
const struct timed_lease *timed_find(const struct lease_clock *clock, uint64_t lease,
                                     struct timed_lease *spare);
/* Like timed_find, but loads the lease. A dormant lease leaves the memory only through an entry, which must then follow. */
struct timed_lease *timed_fetch(struct lease_clock *clock, uint64_t lease);
/* Whether the lease is dormant and not in memory. */
bool timed_is_left_dormant(const struct lease_clock *clock, uint64_t lease);
/* Raises the rank to that of the lease's attachments. */
void timed_classify(struct lease_clock *clock, struct timed_lease *timed);
/* Stops the lease time for a pause that has just ended, if that was long. */
void lease_time_pause(struct lease_clock *clock, uint64_t gap_ms, uint64_t now_ms);

static inline uint64_t deadline_of(const struct lease_clock *clock, const struct timed_lease *timed)
{
    if (timed->overdue && !timed->over_ms) return 0;
    return timed->over_ms + lease_margin_ms(timed->ttl_ms, clock->heartbeat_ms);
}

static inline void set_deadline(struct lease_clock *clock, struct timed_lease *timed, uint64_t at_ms)
{
    heap_set(&clock->deadlines[timed->rank], &timed->deadline, at_ms);
}

static inline void raise_rank(struct lease_clock *clock, struct timed_lease *timed, enum lease_rank rank)
{
    if (rank <= timed->rank) return;
    bool is_scheduled = timed->deadline.place;
    heap_remove(&clock->deadlines[timed->rank], &timed->deadline);
    timed->rank = rank & 3u;
    if (is_scheduled) set_deadline(clock, timed, timed->deadline.at_ms);
}

/* Returns how long a lease must be silent before it is checkpointed. Regular renewals are more frequent. Some terms
 * use a shorter time for leases that they have not renewed yet, because leaders may change faster than that (step 7). */
static inline uint64_t silence_of(const struct lease_clock *clock, const struct timed_lease *timed)
{
    unsigned haste = timed->first ? clock->haste : 0;
    if (timed->silent && haste < AGAIN_HASTE) haste = AGAIN_HASTE;
    uint64_t silence_ms = lesser(timed->ttl_ms, LEASE_TTL_MAX_MS) / 2 >> haste;
    return silence_ms > clock->heartbeat_ms ? silence_ms : clock->heartbeat_ms;
}

static inline void set_aging(struct lease_clock *clock, struct timed_lease *timed, bool aging)
{
    clock->aging_count = clock->aging_count - timed->aging + aging;
    timed->aging = aging;
}

/* From now on, a renewal must be logged. */
static inline struct lease_silent_item checkpoint(struct lease_clock *clock, struct timed_lease *timed,
                                                  uint64_t now_ms)
{
    timed->noted = true;
    set_aging(clock, timed, timed->ttl_ms > thresholds.short_lease_ms);
    return (struct lease_silent_item){timed->lease, timed->generation, timed->over_ms - now_ms};
}

static inline void clear_look(struct lease_clock *clock, struct timed_lease *timed)
{
    heap_remove(timed->candidate ? &clock->candidates : &clock->looks, &timed->look);
    timed->candidate = false;
}

static inline void look_at(struct lease_clock *clock, struct timed_lease *timed, uint64_t at_ms)
{
    if (timed->candidate) clear_look(clock, timed);
    heap_set(&clock->looks, &timed->look, at_ms);
}

static inline void look_later(struct lease_clock *clock, struct timed_lease *timed, uint64_t since_ms)
{
    look_at(clock, timed, since_ms + silence_of(clock, timed));
}

/* The renewal of a dormant lease costs a log entry. The likelier a renewal is, the fuller the memory must be. */
static inline bool is_crowded_for(const struct lease_clock *clock, const struct timed_lease *timed)
{
    size_t most = clock->capacity / 2, resident = thresholds.resident_leases;
    if (!timed->renewed) most = lesser(most, UNRENEWED_FACTOR * resident);
    if (timed->silent || (!timed->renewed && timed->ttl_ms > LEASE_TTL_MAX_MS)) most = lesser(most, resident);
    return clock->dormancy && timed->ttl_ms > thresholds.short_lease_ms &&
           clock->leases.count - clock->dormant_loaded > most;
}

static inline void nominate(struct lease_clock *clock, struct timed_lease *timed, uint64_t at_ms)
{
    clear_look(clock, timed);
    timed->candidate = true;
    heap_set(&clock->candidates, &timed->look, at_ms);
}

static inline struct timed_lease *add(struct lease_clock *clock, uint64_t lease)
{
    struct timed_lease *timed = map_get(&clock->leases, lease);
    if (timed) return timed;
    timed = memory_new(sizeof *timed);
    timed->lease = lease;
    timed->pauses = clock->pauses;
    map_put(&clock->leases, lease, timed);
    return timed;
}

static inline void free_if_drained(struct heap *heap)
{
    enum { KEPT_TIMERS = 1024 };
    if (!heap->count && heap->capacity > KEPT_TIMERS) heap_free(heap);
}

static inline void forget(struct lease_clock *clock, uint64_t lease)
{
    struct timed_lease *timed = map_remove(&clock->leases, lease);
    if (!timed) return;
    heap_remove(&clock->deadlines[timed->rank], &timed->deadline);
    clear_look(clock, timed);
    free_if_drained(&clock->deadlines[timed->rank]);
    free_if_drained(&clock->candidates);
    clock->dormant_loaded -= timed->dormant;
    set_aging(clock, timed, false);
    free(timed);
}

#endif
