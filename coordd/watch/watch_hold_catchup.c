/* A hold stream gets no keepalive while it is behind, so it must not wait for other watchers to catch up. It is
 * normally only a few entries behind, and reads those in a scan of its own. If that takes too long, it continues
 * with the other watchers. */
#include "coordd/watch/watch_internal.h"

/* Returns the lowest revision that one of the hurried streams has seen. */
static uint64_t gather(struct watches *watches)
{
    uint64_t lowest = UINT64_MAX;
    CHAIN_EACH (watcher, &watches->states[WATCHER_WAITING], of_state) {
        if (!watcher->held || watcher->seen < events_floor(watches->view.rows)) continue;
        if (watcher->seen < lowest) lowest = watcher->seen;
        watcher_enter(watches, watcher, WATCHER_HURRIED);
    }
    return lowest;
}

void holds_catch_up(struct watches *watches)
{
    const struct watcher_chain *head = &watches->states[WATCHER_HURRIED];
    uint64_t at = gather(watches);
    if (!head->first) return;
    uint64_t until_ms = boottime_ms() + WATCH_LIVE_MS;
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
