/* Encodes events, and collects chunks into batches for the API threads. */
#include "coord/wall_time.h"
#include "coordd/watch/watch_internal.h"

void send_chunk(struct watches *watches, struct watcher *watcher, struct chunk *chunk, bool last)
{
    /* A parcel that is under way may take another stream along, unless a later one already goes to that
     * stream: parcels arrive in order. */
    struct stream_batch *parcel = chunk && !last ? chunk->batch : NULL;
    if (!parcel || parcel->home != watcher->home || parcel->sequence < watcher->sequence) {
        parcel = stream_batch_new(watcher->home, chunk, last);
        parcel->sequence = ++watches->sequence;
        CHAIN_APPEND(&watches->batches, parcel, link);
        if (chunk && !last) chunk->batch = parcel;
    }
    stream_batch_add(parcel, watcher->stream);
    watcher->sequence = parcel->sequence;
    if (chunk) watcher->unsent += chunk->size;
}

static uint64_t as_it_is(void *context, uint64_t remaining)
{
    (void)context;
    return remaining;
}

void send_text(const struct watches *watches, struct arena *arena, const struct event *event,
               const char *type, bool more, enum stream_form form, struct buffer *text)
{
    struct event shown = *event;
    uint64_t ahead_ms = watches->view.ahead_ms;
    shown.time_ms += ahead_ms;
    if (ahead_ms && shown.shape) {
        void *data = record_copy(shown.shape, shown.data, arena, as_it_is, NULL);
        wall_time_show(shown.shape, data, ahead_ms);
        shown.data = data;
    }
    stream_event(&shown, type, more, form, text);
}

void send_event_text(const struct watches *watches, struct arena *arena, const struct event *event, bool more,
                     enum stream_form form, struct buffer *text)
{
    struct event complete = *event;
    if (event->primitive->event_read) event->primitive->event_read(watches->view.rows, arena, &complete);
    send_text(watches, arena, &complete, event->kind->name, more, form, text);
}
