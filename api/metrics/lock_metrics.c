/* Figures of the busiest locks, by what the events of applied entries tell; and how many are held, by the
 * rows: each look reads the next STEP of them. */
#include "api/metrics/figures.h"
#include "coord/primitive/lock/contract/lock_events.h"
#include "coord/primitive/lock/rows/lock_row.h"

enum { REASONS = END_MAX_HOLD, STEP = 1000, CONTENDED_MS = 60 * 1000 };

struct locks {
    uint64_t held; /* as of the last time that all were read */
};

struct lock_counts {
    struct busiest_name name; /* its weight: grants and ends */
    uint64_t acquired, waited, wait_ms, held_ms;
    uint64_t contended_until_ms; /* It ranks first until then, so that its series have no gaps. */
    uint64_t ended[REASONS];     /* by enum end_reason - 1 */
};

static void count(struct figures_kept *kept, const struct event *event)
{
    struct lock_counts *lock = busiest_use(kept->names, slice_skip(event->path, sizeof "/locks/" - 1));
    uint8_t kind = event->kind->code;
    if (!lock) return;
    lock->name.exists = true;
    if (kind == LOCK_ACQUIRED) {
        uint64_t waited_ms = record_number(event->shape, event->data, "waited_ms");
        lock->name.weight++;
        lock->acquired++;
        lock->waited += waited_ms > 0;
        lock->wait_ms += waited_ms;
    } else if (kind > LOCK_ENDED && kind <= LOCK_ENDED + REASONS) {
        lock->name.weight++;
        lock->held_ms += record_number(event->shape, event->data, "held_ms");
        lock->ended[kind - LOCK_ENDED - 1]++;
    }
}

/* The counters of a lock outlast its row, because most locks are free most of the time. */
static void read_lock(struct apply *apply, struct slice name, void *object)
{
    struct lock_counts *counts = object;
    struct lock lock;
    lock_load(&lock, apply, name);
    if (lock.row.waiters) counts->contended_until_ms = apply->time_ms + CONTENDED_MS;
    counts->name.exists = true;
    counts->name.extent = counts->name.state = lock.row.holders > 0;
    counts->name.trouble = apply->time_ms < counts->contended_until_ms;
}

static void look(struct figures_kept *kept, struct rows *rows)
{
    (void)rows;
    pthread_mutex_lock(&kept->mutex);
    ((struct locks *)kept->all)->held = kept->counted[1];
    pthread_mutex_unlock(&kept->mutex);
}

static const struct figure all[] = {
    {"locks_held", "Locks that are held. The count is refreshed by a scan of 1,000 locks per second.",
     .offset = offsetof(struct locks, held)},
    {0},
};

#define OF(member) .offset = offsetof(struct lock_counts, member)
static const struct figure each[] = {
    {"lock_acquired_total",
     "Grants of the lock that this node has applied. Locks with waiters are listed first, and then the "
     "busiest.",
     OF(acquired)},
    {"lock_waits_total", "Grants of the lock for which the client had to wait.", OF(waited)},
    {"lock_wait_seconds_total", "Total time that clients waited before they were granted the lock.",
     OF(wait_ms), FIGURE_SECONDS},
    {"lock_held_seconds_total", "Total time for which the lock was held, counting the holds that have ended.",
     OF(held_ms), FIGURE_SECONDS},
    {"lock_ended_total", "Holds of the lock that have ended, by reason.", OF(ended), .count = REASONS,
     .label = "reason", .values = end_reason_choices, .sparse = true},
    {0},
};

const struct figures_kind lock_figures = {
    .primitive = LOCK_CODE,
    .label = "lock",
    .size = sizeof(struct lock_counts),
    .all_size = sizeof(struct locks),
    .shown = 20,
    .each = each,
    .all = all,
    .count = count,
    .rows = KEY_LOCK,
    .scan_step = STEP,
    .read = read_lock,
    .look = look,
};
