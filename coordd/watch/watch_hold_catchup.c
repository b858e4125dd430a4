/* A hold stream gets no keepalive while it is behind, so it must not wait for other watchers to catch up. It is
 * normally only a few entries behind, and reads those in a scan of its own. If that takes too long, it continues
 * with the other watchers.
 *
 * While the shared scan is far back in the history, the watchers near its end get such a scan too. */
#include "coordd/watch/watch_internal.h"

enum { FAR_REVISIONS = 4096, NEAR_DIVISOR = 64 };

/* Hurries the watchers of a state that have seen the revision `from`. Returns the lowest one that they have seen. */
static uint64_t gather(struct watches *watches, enum watcher_state state, uint64_t from, bool only_holds)
{
    uint64_t lowest = UINT64_MAX;
    CHAIN_EACH (watcher, &watches->states[state], of_state) {
        if ((only_holds && !watcher->held) || watcher->seen < from ||
            watcher->seen < events_floor(watches->view.rows))
            continue;
        if (watcher->seen < lowest) lowest = watcher->seen;
        watcher_enter(watches, watcher, WATCHER_HURRIED);
    }
    return lowest;
}

static void hurry(struct watches *watches, uint64_t at, uint64_t budget_ms)
{
    const struct watcher_chain *head = &watches->states[WATCHER_HURRIED];
    if (!head->first) return;
    uint64_t until_ms = boottime_ms() + budget_ms;
    struct event_cursor cursor;
    bool behind;
    while ((behind = event_cursor_after(&cursor, watches->view.rows, at)) && boottime_ms() < until_ms) {
        at = cursor.event.revision;
        revision_send_stored(watches, &cursor, WATCHER_HURRIED);
        arena_reset(&watches->arena);
    }
    CHAIN_EACH (watcher, head, of_state) {
        if (watcher->seen < at) watcher->seen = at;
        if (behind)
            watcher_enter(watches, watcher, WATCHER_WAITING);
        else
            watcher_caught_up(watches, watcher);
    }
}

void holds_catch_up(struct watches *watches)
{
    uint64_t applied = watches->view.applied;
    hurry(watches, gather(watches, WATCHER_WAITING, 0, true), WATCH_LIVE_MS);
    if (applied < FAR_REVISIONS || watches->catchup_revision > applied - FAR_REVISIONS) return;
    uint64_t near = applied - (applied - watches->catchup_revision) / NEAR_DIVISOR;
    hurry(watches, gather(watches, WATCHER_CATCHING_UP, near, false), WATCH_STEP_MS);
}
