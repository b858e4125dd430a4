/* Sends one revision to the live watchers, or to those that are catching up. A survey first finds the topics of
 * each event. Each event is then encoded once for each form, and all of its recipients share the chunk.
 *
 * This is only for what is cheap. If a watcher has too many events in the revision, or runs out of credit, time
 * or memory in the middle of it, watch_parts.c sends the rest. The few events of hold streams never wait. */
#include "coordd/watch/watch_internal.h"

enum {
    TOPIC_EVENTS_MAX = 1024,
    DELIVERIES_MAX = 128 * 1024, /* pairs of an event and a watcher */
    TOPIC_EVENTS_MIN = 4,        /* A topic gets this many events even above DELIVERIES_MAX. */
    EVENT_BYTES = 100,           /* an estimate of the cost of reading an event */
};

/* An event that has topics. */
struct match {
    CHAIN_LINK(match) link;
    const struct event *event;
    size_t ordinal;
    struct topic **topics;
    size_t topic_count;
    struct chunk *chunks[STREAM_FORMS][2]; /* by form and by `more` */
    bool denied[STREAM_FORMS];             /* There was no memory for the chunk. */
};

struct sending {
    struct watches *watches;
    struct arena *arena;
    enum watcher_state whom;
    uint64_t revision;
    CHAIN(, match) matches;
    struct topic *hidden;
    size_t deliveries, bytes;
    bool late;    /* The time for live deliveries was used up before this revision. */
    bool overdue; /* The time for this revision is used up. */
};

static bool concerns(const struct sending *sending, const struct watcher *watcher)
{
    return watcher->state == sending->whom && watcher->seen < sending->revision;
}

/* Replies wait for a feed, so it gives way only if its thread is very far behind. */
static bool is_urgent_feed(const struct watcher *watcher)
{
    return watcher->feed && watcher->unsent < chunk_bytes_budget();
}

/* --- the survey --- */

static void count_recipients(const struct sending *sending, struct topic *topic)
{
    CHAIN_EACH (watcher, &topic->watchers, of_topic) {
        if (!concerns(sending, watcher)) continue;
        topic->survey.recipients++;
        topic->survey.has_urgent |= watcher->held || is_urgent_feed(watcher);
    }
}

/* The topic leaves the index until the survey ends, so that its further events cost nothing. */
static void divert(struct sending *sending, struct topic *topic)
{
    CHAIN_EACH (watcher, &topic->watchers, of_topic)
        if (concerns(sending, watcher))
            parts_begin(sending->watches, watcher, sending->revision, topic->survey.first_ordinal);
    topics_hide(&sending->watches->topics, topic);
    topic->survey.next_hidden = sending->hidden;
    sending->hidden = topic;
}

static void survey_topic(struct sending *sending, struct topic *topic, size_t ordinal)
{
    struct topic_survey *survey = &topic->survey;
    if (survey->serial != sending->watches->surveys) {
        *survey = (struct topic_survey){.serial = sending->watches->surveys, .first_ordinal = ordinal};
        if (sending->whom == WATCHER_LIVE) polls_wake(sending->watches, topic);
    }
    if (++survey->events == 1) return;
    if (survey->events == 2) count_recipients(sending, topic);
    sending->deliveries += survey->recipients;
    bool too_many =
        survey->events > (sending->deliveries > DELIVERIES_MAX ? TOPIC_EVENTS_MIN : TOPIC_EVENTS_MAX);
    if (!survey->recipients || (too_many && !survey->has_urgent)) divert(sending, topic);
}

/* Returns NULL if the event has no topic. Otherwise the caller sets `event` in the result. */
static struct match *survey_event(struct sending *sending, struct slice path, size_t ordinal)
{
    size_t count;
    struct topic **topics = topics_of(&sending->watches->topics, path, sending->arena, &count);
    if (!count) return NULL;
    for (size_t i = 0; i < count; i++) survey_topic(sending, topics[i], ordinal);
    struct match *match = arena_alloc(sending->arena, sizeof *match);
    *match = (struct match){.ordinal = ordinal, .topics = topics, .topic_count = count};
    CHAIN_APPEND(&sending->matches, match, link);
    return match;
}

/* --- sending --- */

/* Returns NULL if there is no memory for the chunk. */
static struct chunk *chunk_of(struct sending *sending, struct match *match, struct watcher *watcher,
                              bool more)
{
    struct watches *watches = sending->watches;
    struct chunk **place = &match->chunks[watcher->form][more];
    if (*place) return *place;
    struct part part = {sending->revision, match->ordinal, {1}, watcher->form, more};
    if ((*place = shared_find(watches, &part))) return *place;
    if (match->denied[watcher->form] && !watcher->held) return NULL;
    struct buffer text = {0};
    send_event_text(watches, sending->arena, match->event, more, watcher->form, &text);
    sending->bytes += text.size;
    bool large = text.size > WATCH_SMALL_BYTES;
    if (large && !watcher->held && !watch_memory_admits(watches, watcher))
        match->denied[watcher->form] = true;
    else
        *place = chunk_take(&text);
    if (*place && large) shared_add(watches, &part, *place);
    buffer_free(&text);
    return *place;
}

/* Returns true if the watcher gets this event and the following ones later. */
static bool postpone(struct sending *sending, struct watcher *watcher, const struct match *match)
{
    if (is_urgent_feed(watcher)) return false;
    bool first = watcher->sent_revision != sending->revision, room = watcher_has_room(watcher);
    if (first && (!room || (sending->late && !watcher->held))) {
        watcher->seen = sending->revision - 1;
        watcher_enter(sending->watches, watcher, room ? WATCHER_WAITING : WATCHER_BLOCKED);
        return true;
    }
    /* Pausing within a revision has a cost, so a watcher may overdraw its window while there is memory. */
    room |= watcher->unsent < 2 * (uint64_t)WATCH_WINDOW && chunk_bytes_alive() < chunk_bytes_budget();
    if (watcher->held || (room && !sending->overdue)) return false;
    parts_begin(sending->watches, watcher, sending->revision, match->ordinal);
    return true;
}

static void send_to(struct sending *sending, struct watcher *watcher, struct match *match)
{
    if (postpone(sending, watcher, match)) return;
    bool more = match->link.next && watcher->matched_last != match->ordinal;
    struct chunk *chunk = chunk_of(sending, match, watcher, more);
    if (!chunk) {
        parts_begin(sending->watches, watcher, sending->revision, match->ordinal);
        watch_memory_await(sending->watches, watcher);
        return;
    }
    watcher->sent_revision = sending->revision;
    send_chunk(sending->watches, watcher, chunk, false);
    hold_seen(sending->watches, watcher, match->event);
    if (more) return;
    watcher->resume_revision = sending->revision;
    watch_memory_done(sending->watches, watcher);
}

static void mark_last(struct sending *sending, struct watcher *watcher, struct match *match)
{
    (void)sending;
    watcher->matched_last = match->ordinal;
}

static void for_each_recipient(struct sending *sending, struct match *match,
                               void (*visit)(struct sending *, struct watcher *, struct match *))
{
    for (size_t i = 0; i < match->topic_count; i++) {
        struct topic *topic = match->topics[i];
        if (!topic_wants(topic, match->event)) continue;
        CHAIN_EACH (watcher, &topic->watchers, of_topic)
            if (concerns(sending, watcher) && hold_wants(watcher, match->event))
                visit(sending, watcher, match);
    }
}

static void send_matches(struct sending *sending)
{
    for (struct topic *topic = sending->hidden; topic; topic = topic->survey.next_hidden)
        topics_show(&sending->watches->topics, topic);
    bool several = sending->matches.first != sending->matches.last;
    if (several)
        CHAIN_EACH (match, &sending->matches, link) for_each_recipient(sending, match, mark_last);
    uint64_t until_ms = several ? boottime_ms() + WATCH_LIVE_MS : 0;
    CHAIN_EACH (match, &sending->matches, link) {
        for_each_recipient(sending, match, send_to);
        for (size_t form = 0; form < STREAM_FORMS; form++)
            for (size_t more = 0; more < 2; more++)
                if (match->chunks[form][more]) chunk_release(match->chunks[form][more]);
        if (match->link.next && !sending->overdue) sending->overdue = boottime_ms() >= until_ms;
    }
}

static void begin(struct sending *sending, struct watches *watches, struct arena *arena, uint64_t revision,
                  enum watcher_state whom)
{
    *sending = (struct sending){.watches = watches, .arena = arena, .whom = whom, .revision = revision};
    watches->surveys++;
}

void revision_send_live(struct watches *watches, struct arena *arena, const struct event *events)
{
    struct sending sending;
    uint64_t began_ms = boottime_ms();
    begin(&sending, watches, arena, events->revision, WATCHER_LIVE);
    sending.late = watches->live_spent_ms >= WATCH_LIVE_MS;
    for (size_t ordinal = 0; events; events = events->link.next, ordinal++) {
        struct match *match = survey_event(&sending, events->path, ordinal);
        if (match) match->event = events;
    }
    send_matches(&sending);
    watches->live_revisions++;
    watches->live_spent_ms += boottime_ms() - began_ms;
}

size_t revision_send_stored(struct watches *watches, struct event_cursor *cursor, enum watcher_state whom)
{
    struct sending sending;
    begin(&sending, watches, &watches->arena, cursor->event.revision, whom);
    while (event_cursor_next(cursor)) {
        struct match *match = survey_event(&sending, cursor->event.path, cursor->place.ordinal);
        if (match) match->event = event_cursor_load(cursor, sending.arena);
        sending.bytes += cursor->event.path.size + EVENT_BYTES;
    }
    send_matches(&sending);
    return sending.bytes;
}
