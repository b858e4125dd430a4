/* Sends a large revision from the history in parts. Each watcher has its own position, and the watchers take
 * turns. A part is one chunk with many events, and all watchers that need the same part share that chunk. */
#include "coordd/watch/watch_outline.h"

#include "coord/primitive/kv/kv_last_change.h"

enum { PARTS_PER_TURN = 4096 };

void parts_begin(struct watches *watches, struct watcher *watcher, uint64_t revision, size_t ordinal)
{
    watcher->seen = revision - 1;
    watcher->place = (struct event_place){.revision = revision};
    watcher->first_ordinal = ordinal;
    watcher_enter(watches, watcher, WATCHER_IN_PARTS);
}

/* --- choosing the events of a part --- */

static void toggle(struct part *part, size_t ordinal)
{
    size_t bit = ordinal - part->first_ordinal;
    part->events[bit / 64] ^= UINT64_C(1) << bit % 64;
}

static bool is_empty(const struct part *part)
{
    for (size_t i = 0; i < PART_EVENTS / 64; i++)
        if (part->events[i]) return false;
    return true;
}

/* Returns the part that begins at the cursor's event, and sets `next` to the watcher's event after it.
 *
 * A part stays within one row of the history, which bounds the size of its values. The last event of a revision
 * is a part by itself. So is each event of a single path, because Observe reads those one by one. */
static struct part choose(const struct watcher *watcher, struct event_cursor cursor, struct event_place *next)
{
    struct event_place first = cursor.place, last;
    struct part part = {.revision = first.revision, .first_ordinal = first.ordinal};
    bool joins = watcher->topic->prefix || watcher->topic->range.to.size;
    do {
        last = cursor.place;
        toggle(&part, last.ordinal);
        part.more = outline_next(watcher->outline, watcher->topic, &cursor);
    } while (part.more && joins && cursor.place.part == first.part &&
             cursor.place.ordinal < first.ordinal + PART_EVENTS);
    *next = cursor.place;
    if (!part.more && last.ordinal != first.ordinal) {
        toggle(&part, last.ordinal);
        part.more = true;
        *next = last;
    }
    return part;
}

/* Only the first watcher of a topic that gets to an event reads the history. The others reuse its choice. */
static const struct choice *choice_of(struct watches *watches, struct watcher *watcher)
{
    const struct topic *topic = watcher->topic;
    size_t ordinal =
        watcher->place.ordinal > watcher->first_ordinal ? watcher->place.ordinal : watcher->first_ordinal;
    if (!watcher->outline) watcher->outline = outline_hold(watches, watcher->place.revision);
    struct choice *choice = outline_choice(watcher->outline, topic, ordinal);
    if (choice->topic_serial == topic->serial && choice->rights_serial == watches->rights_serial &&
        choice->ordinal == ordinal)
        return choice;
    struct event_cursor cursor;
    *choice = (struct choice){
        .topic_serial = topic->serial, .rights_serial = watches->rights_serial, .ordinal = ordinal};
    choice->found =
        outline_seek(watcher->outline, topic, watches->view.rows, watcher->place, ordinal, &cursor);
    if (!choice->found) return choice;
    choice->first = cursor.place;
    choice->part = choose(watcher, cursor, &choice->next);
    return choice;
}

/* --- sending --- */

static void encode(struct watches *watches, struct part part, struct event_place place, struct buffer *out)
{
    size_t header_size = stream_encoders[part.form].header_size;
    struct buffer text = {0};
    struct event_cursor cursor;
    event_cursor_open(&cursor, watches->view.rows, place);
    for (struct part left = part; !is_empty(&left) && event_cursor_next(&cursor);) {
        size_t bit = cursor.place.ordinal - part.first_ordinal;
        if (!(part.events[bit / 64] >> bit % 64 & 1)) continue;
        toggle(&left, cursor.place.ordinal);
        text.size = 0;
        bool first = !out->size;
        send_event_text(watches, &watches->arena, event_cursor_load(&cursor, &watches->arena), part.more,
                        (enum stream_form)part.form, first ? out : &text);
        if (!first) buffer_add_slice(out, slice_skip(buffer_slice(&text), header_size));
        arena_reset(&watches->arena);
    }
    buffer_free(&text);
}

/* Returns NULL if there is no memory for the chunk. The etcd API returns credit for the parts that it collects,
 * so the window does not bound those, however small they are. */
static struct chunk *chunk_of(struct watches *watches, struct watcher *watcher, const struct part *part)
{
    struct chunk *chunk = shared_find(watches, part);
    bool collected = watcher->keys && part->more;
    if (chunk || (collected && !watch_memory_admits(watches, watcher))) return chunk;
    struct buffer text = {0};
    encode(watches, *part, watcher->place, &text);
    bool large = text.size > WATCH_SMALL_BYTES;
    if (!large || collected || watch_memory_admits(watches, watcher)) chunk = chunk_take(&text);
    if (chunk && (large || part->more)) shared_add(watches, part, chunk);
    buffer_free(&text);
    return chunk;
}

static void finish(struct watches *watches, struct watcher *watcher)
{
    watcher->seen = watcher->place.revision;
    watcher->place.revision = 0;
    outline_release(watches, watcher->outline);
    watcher->outline = NULL;
    watch_memory_done(watches, watcher);
    watcher_enter(watches, watcher, WATCHER_WAITING);
}

static void send_part(struct watches *watches, struct watcher *watcher)
{
    uint64_t revision = watcher->place.revision;
    const struct choice *choice = choice_of(watches, watcher);
    if (!choice->found) {
        /* The permission for the remaining events was revoked, so a bookmark must end the revision. */
        if (watcher_is_within_revision(watcher)) watcher_send_bookmark(watches, watcher, revision);
        finish(watches, watcher);
        return;
    }
    watcher->place = choice->first;
    struct part part = choice->part;
    part.form = watcher->form;
    struct chunk *chunk = chunk_of(watches, watcher, &part);
    if (!chunk) {
        watch_memory_await(watches, watcher);
        return;
    }
    send_chunk(watches, watcher, chunk, false);
    chunk_release(chunk);
    watcher->sent_revision = revision;
    watcher->starved_ms = 0;
    if (part.more) {
        watcher->place = choice->next;
        return;
    }
    watcher->resume_revision = revision;
    finish(watches, watcher);
}

/* Followers do not respond while they apply a large revision, and they begin when the leader has finished. If they
 * share processors with the leader, its deliveries could slow them down until it loses its quorum. */
bool parts_pending(const struct watches *watches)
{
    return watches->state_counts[WATCHER_IN_PARTS] && !watches->view.awaits_quorum;
}

bool parts_step(struct watches *watches)
{
    const struct watcher_chain *head = &watches->states[WATCHER_IN_PARTS];
    if (!parts_pending(watches)) return false;
    uint64_t floor = events_floor(watches->view.rows), until_ms = boottime_ms() + WATCH_STEP_MS;
    size_t waiting = watches->state_counts[WATCHER_WAITING];
    for (size_t i = 0; i < PARTS_PER_TURN && head->first; i++) {
        struct watcher *watcher = head->first;
        if (watcher->place.revision <= floor &&
            !(watcher->keys && kv_change_is_kept(watches->view.rows, watcher->place.revision))) {
            watcher_reset(watches, watcher, floor);
        } else if (!watcher_has_room(watcher)) {
            watcher_enter(watches, watcher, WATCHER_BLOCKED);
        } else {
            watcher_enter(watches, watcher, WATCHER_IN_PARTS); /* to the end of the list */
            send_part(watches, watcher);
        }
        if (boottime_ms() >= until_ms) break;
    }
    return watches->state_counts[WATCHER_WAITING] > waiting;
}
