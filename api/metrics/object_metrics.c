/* Selects the objects that /metrics shows, and keeps their gauges current.
 *
 * A refresh reads the objects that are shown or have had an event. It also continues a scan of all objects,
 * which counts them and finds the quiet ones, such as a dead-letter queue after a restart. */
#include "api/metrics/figures.h"

#include "base/memory.h"

enum { HALF_LIFE_REFRESHES = 600 /* The weight of past events halves every 10 minutes. */ };

struct refresh {
    const struct figures_kind *kind;
    struct figures_kept *kept;
    struct apply apply;
    struct busiest_name *copy; /* The per-object struct that was read last. */
    void *shown[FIGURES_SHOWN_MAX];
    size_t shown_count;
};

static void read_copy(struct refresh *refresh, struct slice name, const struct busiest_name *known)
{
    if (known)
        memcpy(refresh->copy, known, refresh->kind->size);
    else
        memset(refresh->copy, 0, refresh->kind->size);
    refresh->kind->read(&refresh->apply, name, refresh->copy);
    arena_reset(refresh->apply.arena);
}

static void update(struct refresh *refresh, struct busiest_name *entry)
{
    read_copy(refresh, slice_of(entry->name, entry->size), entry);
    refresh->copy->fresh = true;
    pthread_mutex_lock(&refresh->kept->mutex);
    memcpy(entry, refresh->copy, refresh->kind->size);
    if (!entry->exists) busiest_forget(refresh->kept->names, entry);
    pthread_mutex_unlock(&refresh->kept->mutex);
}

static void select_shown(struct refresh *refresh, bool decay)
{
    struct figures_kept *kept = refresh->kept;
    struct busiest_name *entry;
    refresh->shown_count = busiest_shown(kept->names, refresh->shown, refresh->kind->shown);
    pthread_mutex_lock(&kept->mutex);
    for (size_t i = 0; (entry = busiest_next(kept->names, &i));) {
        entry->shown = false;
        if (decay) entry->weight /= 2;
    }
    for (size_t i = 0; i < refresh->shown_count; i++)
        ((struct busiest_name *)refresh->shown[i])->shown = true;
    pthread_mutex_unlock(&kept->mutex);
}

/* An unknown object enters the table only if it could be shown, so that it does not needlessly evict counters. */
static void scan_object(struct refresh *refresh, struct slice name)
{
    struct figures_kept *kept = refresh->kept;
    struct busiest_name *entry = busiest_find(kept->names, name);
    if (!entry) {
        size_t limit = refresh->kind->shown;
        read_copy(refresh, name, NULL);
        bool ranks =
            refresh->shown_count < limit || busiest_outranks(refresh->copy, refresh->shown[limit - 1]);
        pthread_mutex_lock(&kept->mutex);
        if (refresh->copy->state && ranks) entry = busiest_use(kept->names, name);
        pthread_mutex_unlock(&kept->mutex);
    }
    if (entry) update(refresh, entry);
    kept->counting[refresh->copy->state]++;
}

/* Returns whether the scan has reached its end. */
static bool scan(struct refresh *refresh)
{
    struct key *from = &refresh->kept->from;
    struct slice key, value;
    if (!from->size) *from = key_of(refresh->kind->rows);
    for (size_t i = 0; i < refresh->kind->scan_step; i++) {
        if (!rows_next(refresh->apply.rows, from, 1, &key, &value)) return true;
        scan_object(refresh, slice_of(from->bytes + 1, key.size - 1));
    }
    return false;
}

static void end_scan(struct refresh *refresh)
{
    struct figures_kept *kept = refresh->kept;
    uint64_t omitted = 0;
    for (size_t state = 1; state <= FIGURES_STATES_MAX; state++) omitted += kept->counting[state];
    for (size_t i = 0; omitted && i < refresh->shown_count; i++)
        omitted -= ((const struct busiest_name *)refresh->shown[i])->state != 0;
    memcpy(kept->counted, kept->counting, sizeof kept->counted);
    memset(kept->counting, 0, sizeof kept->counting);
    kept->from.size = 0;
    pthread_mutex_lock(&kept->mutex);
    kept->omitted = omitted;
    pthread_mutex_unlock(&kept->mutex);
}

void object_metrics_refresh(const struct figures_kind *kind, struct figures_kept *kept, struct rows *rows,
                            uint64_t time_ms)
{
    struct refresh refresh = {.kind = kind, .kept = kept, .copy = memory_new(kind->size)};
    struct arena arena = {0};
    struct busiest_name *entry;
    apply_begin(&refresh.apply, rows, &arena, 0, 0, time_ms);
    for (size_t i = 0; (entry = busiest_next(kept->names, &i));)
        if (entry->shown || !entry->fresh) update(&refresh, entry);
    select_shown(&refresh, ++kept->refreshes % HALF_LIFE_REFRESHES == 0);
    bool ended = scan(&refresh);
    select_shown(&refresh, false);
    if (ended) end_scan(&refresh);
    arena_free(&arena);
    free(refresh.copy);
}
