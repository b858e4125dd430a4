/* Figures of the busiest locks, by what the events of applied entries tell; and how many are held, by the
 * rows: each look reads the next STEP of them. */
#include "api/metrics/figures.h"
#include "coord/primitive/lock/lock.h"

enum { REASONS = END_MAX_HOLD, STEP = 1000 };

struct locks {
    uint64_t held;     /* as of the last time that all were read */
    uint64_t held_yet; /* of those read since */
};

struct lock_counts {
    struct busiest_name name; /* its weight: grants and ends */
    uint64_t acquired, waited, wait_ms, held_ms;
    uint64_t ended[REASONS]; /* by enum end_reason - 1 */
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

static void look(struct figures_kept *kept, struct rows *rows)
{
    struct locks *locks = kept->all, now = *locks;
    struct arena arena = {0};
    struct apply apply;
    struct lock lock;
    struct slice key, value;
    if (!kept->from.size) kept->from = key_of(KEY_LOCK);
    for (size_t i = 0; i < STEP && kept->from.size; i++) {
        if (rows_next(rows, &kept->from, 1, &key, &value)) {
            apply_begin(&apply, rows, &arena, 0, 0, 0);
            lock_load(&lock, &apply, slice_of(kept->from.bytes + 1, key.size - 1));
            now.held_yet += lock.row.holders > 0;
            arena_reset(&arena);
        } else {
            now = (struct locks){.held = now.held_yet};
            kept->from.size = 0;
        }
    }
    arena_free(&arena);
    pthread_mutex_lock(&kept->mutex);
    *locks = now;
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
     "Grants of the lock that this node has applied. Only the busiest locks are listed.", OF(acquired)},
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
    .private_names = true,
    .size = sizeof(struct lock_counts),
    .all_size = sizeof(struct locks),
    .shown = 20,
    .each = each,
    .all = all,
    .count = count,
    .look = look,
};
