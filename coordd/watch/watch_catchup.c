/* Watchers that are behind catch up together: one convoy goes through the history and each row is read once
 * for all who need it. A watcher joins when it has what lies before the convoy; at the end of the history all
 * who are left in it become live, in the same step, so nothing falls in between. */
#include "base/check.h"
#include "coord/primitive/kv/kv_last_change.h"
#include "coordd/watch/watch_internal.h"

enum { ROWS_PER_TURN = 256, BYTES_PER_TURN = 1024 * 1024 };

bool watch_catchup_pending(const struct watches *watches)
{
    return watches->state_counts[WATCHER_WAITING] || watches->state_counts[WATCHER_CATCHING_UP];
}

static void begin(struct watches *watches)
{
    watches->catchup_revision = UINT64_MAX;
    CHAIN_EACH (watcher, &watches->states[WATCHER_WAITING], of_state)
        if (watcher->seen < watches->catchup_revision) watches->catchup_revision = watcher->seen;
}

static void join(struct watches *watches)
{
    CHAIN_EACH (watcher, &watches->states[WATCHER_WAITING], of_state)
        if (watcher->seen >= watches->catchup_revision) watcher_enter(watches, watcher, WATCHER_CATCHING_UP);
}

/* Ends the watcher if the history has lost events that it may need, unless there is a copy of them. */
static void check_gap(struct watches *watches, struct watcher *watcher, uint64_t floor)
{
    struct rows *rows = watches->view.rows;
    const struct topic *topic = watcher->topic;
    if (watcher->seen >= floor) return;
    uint64_t seen = watcher->seen > watches->catchup_revision ? watcher->seen : watches->catchup_revision;
    if ((watcher->keys ? watch_keys_can_resume : history_is_complete)(rows, topic->path, topic->prefix, seen))
        return;
    if (watcher->keys && kv_change_is_kept(rows, seen + 1))
        parts_begin(watches, watcher, seen + 1, 0);
    else
        watcher_reset(watches, watcher, floor);
}

/* The history was trimmed past some of them. */
static void drop_overtaken(struct watches *watches)
{
    uint64_t floor = events_floor(watches->view.rows);
    if (watches->catchup_revision >= floor) return;
    CHAIN_EACH (watcher, &watches->states[WATCHER_CATCHING_UP], of_state) check_gap(watches, watcher, floor);
    watches->catchup_revision = floor;
}

static void arrive(struct watches *watches)
{
    CHAIN_EACH (watcher, &watches->states[WATCHER_CATCHING_UP], of_state) watcher_caught_up(watches, watcher);
    watches->catchup_revision = watches->view.applied;
}

void watch_catchup_step(struct watches *watches)
{
    if (!watch_catchup_pending(watches)) return;
    if (!watches->state_counts[WATCHER_CATCHING_UP]) begin(watches);
    join(watches);
    drop_overtaken(watches);
    /* To keep up with new entries, it may also read as many revisions as were applied, and use the time that
     * live deliveries have left. */
    uint64_t left_ms = watches->live_spent_ms < WATCH_LIVE_MS ? WATCH_LIVE_MS - watches->live_spent_ms : 0;
    uint64_t until_ms = boottime_ms() + WATCH_STEP_MS + (watches->live_revisions ? left_ms : 0);
    size_t read = 0;
    for (size_t rows = 0; rows < ROWS_PER_TURN + watches->live_revisions && read < BYTES_PER_TURN; rows++) {
        struct event_cursor cursor;
        if (!watches->state_counts[WATCHER_CATCHING_UP]) return;
        if (!event_cursor_after(&cursor, watches->view.rows, watches->catchup_revision)) {
            arrive(watches);
            return;
        }
        watches->catchup_revision = cursor.event.revision;
        read += revision_send_stored(watches, &cursor, WATCHER_CATCHING_UP);
        arena_reset(&watches->arena);
        if (boottime_ms() >= until_ms) return;
    }
}
