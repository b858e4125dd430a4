/* The messages of the initial state: its objects, and the events that change them before it is complete. */
#include "coordd/watch/watch_internal.h"

enum { REVISIONS_PER_STEP = 64, EVENTS_PER_STEP = 1024 };

bool initial_send(struct watches *watches, struct watcher *watcher, const struct event *event,
                  const char *type)
{
    if (!watcher_has_room(watcher)) return false;
    struct buffer text = {0};
    if (type)
        send_text(watches, &watches->arena, event, type, true, watcher->form, &text);
    else
        send_event_text(watches, &watches->arena, event, true, watcher->form, &text);
    bool admitted = text.size <= WATCH_SMALL_BYTES || watch_memory_admits(watches, watcher);
    if (admitted) {
        struct chunk *chunk = chunk_take(&text);
        send_chunk(watches, watcher, chunk, false);
        chunk_release(chunk);
    } else {
        watch_memory_await(watches, watcher);
    }
    buffer_free(&text);
    return admitted;
}

/* Returns false if it stopped before the end of the revision. The watcher's place is then set. */
static bool send_revision(struct watches *watches, struct watcher *watcher, struct event_cursor *cursor,
                          size_t *inspected)
{
    const struct initial *initial = watcher->initial;
    while (event_cursor_next(cursor)) {
        const struct event *event = &cursor->event;
        if (!watch_scope_holds(&initial->scope, event->path)) continue;
        watcher->place = cursor->place;
        if (++*inspected > EVENTS_PER_STEP) return false;
        if (!topic_wants(watcher->topic, event) || !initial_has_shown(initial, event->path)) continue;
        if (!initial_send(watches, watcher, event_cursor_load(cursor, &watches->arena), NULL)) return false;
        arena_reset(&watches->arena);
    }
    watcher->place.revision = 0;
    return true;
}

bool initial_catch_up(struct watches *watches, struct watcher *watcher)
{
    struct initial *initial = watcher->initial;
    uint64_t until_ms = boottime_ms() + WATCH_STEP_MS;
    size_t inspected = 0;
    for (size_t i = 0; i < REVISIONS_PER_STEP; i++) {
        struct event_cursor cursor;
        if (watcher->place.revision) {
            event_cursor_open(&cursor, watches->view.rows, watcher->place);
        } else if (initial->seen == watches->view.applied ||
                   !event_cursor_after(&cursor, watches->view.rows, initial->seen)) {
            initial->seen = watches->view.applied;
            return true;
        }
        if (!send_revision(watches, watcher, &cursor, &inspected)) return false;
        initial->seen = cursor.event.revision;
        if (boottime_ms() >= until_ms) return false;
    }
    return false;
}
