/* The metrics of circuit breakers: how many are in each state, and the states of individual breakers.
 *
 * Events update a breaker's state immediately. A scan of the state store counts the totals, and finds the
 * breakers whose events this node has not applied, for example because it has restarted since. */
#include "api/metrics/figures.h"
#include "coord/primitive/breaker.h"

enum { SHOWN = 50, SCAN_STEP = 1000 /* rows per refresh */ };

struct breaker_totals {
    uint64_t by_state[BREAKER_STATES]; /* the result of the last complete scan */
};

struct breaker_gauges {
    struct busiest_name name;
    uint64_t in_state[BREAKER_STATES]; /* 1 for the current state, and 0 for the others */
};

/* Breakers that are not closed rank first, because alerts depend on them. */
static void set_state(struct breaker_gauges *breaker, uint64_t state)
{
    if (!breaker) return;
    breaker->name.exists = true;
    breaker->name.trouble = state != BREAKER_CLOSED;
    for (size_t i = 0; i < BREAKER_STATES; i++) breaker->in_state[i] = state == i + 1;
}

static void count(struct figures_kept *kept, const struct event *event)
{
    struct slice name = slice_skip(event->path, sizeof "/breakers/" - 1);
    set_state(busiest_use(kept->names, name), record_number(event->shape, event->data, "state"));
}

/* A snapshot can close or remove a breaker without an event. A breaker without a row is closed, and ranks last. */
static void read_breaker(struct apply *apply, struct slice name, void *object)
{
    struct breaker_gauges *breaker = object;
    struct key key = key_with(KEY_BREAKER, name);
    struct slice row;
    bool stored = rows_get(apply->rows, key_slice(&key), &row);
    breaker->name.extent = stored;
    breaker->name.state = stored ? (uint8_t)breaker_row_state(row) : 0;
    set_state(breaker, stored ? breaker->name.state : BREAKER_CLOSED);
}

static void look(struct figures_kept *kept, struct rows *rows)
{
    struct breaker_totals *totals = kept->all;
    _Static_assert(sizeof totals->by_state < sizeof kept->counted, "the scan counts each state");
    (void)rows;
    pthread_mutex_lock(&kept->mutex);
    memcpy(totals->by_state, kept->counted + 1, sizeof totals->by_state);
    pthread_mutex_unlock(&kept->mutex);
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
    .size = sizeof(struct breaker_gauges),
    .all_size = sizeof(struct breaker_totals),
    .shown = SHOWN,
    .each = each,
    .all = all,
    .count = count,
    .rows = KEY_BREAKER,
    .scan_step = SCAN_STEP,
    .read = read_breaker,
    .look = look,
};
