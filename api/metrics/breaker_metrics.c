/* The metrics of circuit breakers: how many are in each state, and the states of individual breakers.
 *
 * Events update a breaker's state immediately. A scan of the state store counts the totals, and finds the
 * breakers whose events this node has not applied, for example because it has restarted since. */
#include "api/metrics/figures.h"
#include "coord/primitive/breaker.h"

enum { SHOWN = 50, SCAN_STEP = 1000 /* rows per refresh */ };

struct breaker_totals {
    uint64_t by_state[BREAKER_STATES]; /* the result of the last complete scan */
    uint64_t scanned[BREAKER_STATES];  /* the counts of the scan in progress */
};

struct breaker_gauges {
    struct busiest_name name;
    uint64_t in_state[BREAKER_STATES]; /* 1 for the current state, and 0 for the others */
};

/* The caller holds the mutex. Breakers that are not closed rank first, because alerts depend on them. */
static void set_state(struct breaker_gauges *breaker, uint64_t state)
{
    if (!breaker) return;
    breaker->name.exists = true;
    breaker->name.weight = state != BREAKER_CLOSED;
    for (size_t i = 0; i < BREAKER_STATES; i++) breaker->in_state[i] = state == i + 1;
}

static void count(struct figures_kept *kept, const struct event *event)
{
    struct slice name = slice_skip(event->path, sizeof "/breakers/" - 1);
    set_state(busiest_use(kept->names, name), record_number(event->shape, event->data, "state"));
}

static void scan(struct figures_kept *kept, struct rows *rows)
{
    struct breaker_totals *published = kept->all, totals = *published;
    struct slice key, row;
    if (!kept->from.size) kept->from = key_of(KEY_BREAKER);
    for (size_t i = 0; i < SCAN_STEP; i++) {
        if (!rows_next(rows, &kept->from, 1, &key, &row)) {
            memcpy(totals.by_state, totals.scanned, sizeof totals.by_state);
            memset(totals.scanned, 0, sizeof totals.scanned);
            kept->from.size = 0;
            break;
        }
        uint64_t state = breaker_row_state(row);
        totals.scanned[state - 1]++;
        if (state == BREAKER_CLOSED && busiest_known(kept->names) >= SHOWN) continue;
        struct slice name = slice_of(kept->from.bytes + 1, key.size - 1);
        pthread_mutex_lock(&kept->mutex);
        set_state(busiest_use(kept->names, name), state);
        pthread_mutex_unlock(&kept->mutex);
    }
    pthread_mutex_lock(&kept->mutex);
    *published = totals;
    pthread_mutex_unlock(&kept->mutex);
}

/* A snapshot can close or remove a breaker without an event. A breaker without a row is closed. */
static void refresh_shown(struct figures_kept *kept, struct rows *rows)
{
    void *shown[SHOWN];
    size_t shown_count = busiest_shown(kept->names, shown, SHOWN);
    for (size_t i = 0; i < shown_count; i++) {
        struct breaker_gauges *breaker = shown[i];
        struct key key = key_with(KEY_BREAKER, slice_of(breaker->name.name, breaker->name.size));
        struct slice row;
        uint64_t state = rows_get(rows, key_slice(&key), &row) ? breaker_row_state(row) : BREAKER_CLOSED;
        pthread_mutex_lock(&kept->mutex);
        set_state(breaker, state);
        pthread_mutex_unlock(&kept->mutex);
    }
}

static void look(struct figures_kept *kept, struct rows *rows)
{
    scan(kept, rows);
    refresh_shown(kept, rows);
}

#define BY_STATE .count = BREAKER_STATES, .label = "state", .values = breaker_state_choices
static const struct figure all[] = {
    {"breakers", "Circuit breakers in each state, counted by a scan of 1,000 breakers per second.",
     .offset = offsetof(struct breaker_totals, by_state), BY_STATE},
    {0},
};
static const struct figure each[] = {
    {"breaker_state",
     "1 if the circuit breaker is in this state, otherwise 0. Covers up to 50 breakers, and prefers those "
     "that are not closed.",
     .offset = offsetof(struct breaker_gauges, in_state), BY_STATE},
    {0},
};

const struct figures_kind breaker_figures = {
    .primitive = BREAKER_CODE,
    .label = "breaker",
    .private_names = true,
    .size = sizeof(struct breaker_gauges),
    .all_size = sizeof(struct breaker_totals),
    .shown = SHOWN,
    .each = each,
    .all = all,
    .count = count,
    .look = look,
};
