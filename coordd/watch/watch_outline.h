/* What the watchers that get the same revision in parts share, so that they do not each read all of it. */
#ifndef COORDD_WATCH_OUTLINE_H
#define COORDD_WATCH_OUTLINE_H

#include "coordd/watch/watch_internal.h"

/* The next part for the watchers of a topic that continue at `ordinal`. */
struct choice {
    uint64_t topic_serial, rights_serial;
    size_t ordinal;
    bool found;                     /* They have further events. Otherwise the fields below are not set. */
    struct part part;               /* without its form */
    struct event_place first, next; /* of the part's first event, and of their event after the part */
};

/* The revision must be in the history. The first call for it reads all of its events. */
struct outline *outline_hold(struct watches *watches, uint64_t revision);
/* `outline` may be NULL. */
void outline_release(struct watches *watches, struct outline *outline);
/* Returns the cache slot for this choice. It may be empty, or hold a different choice. */
struct choice *outline_choice(struct outline *outline, const struct topic *topic, size_t ordinal);

/* Opens the cursor on the first event at or after `ordinal` that the topic wants. `place` is that of any event up to
 * `ordinal`. Returns false if there is no such event. */
bool outline_seek(const struct outline *outline, const struct topic *topic, struct rows *rows,
                  struct event_place place, size_t ordinal, struct event_cursor *cursor);
/* Moves the cursor to the next event that the topic wants. Returns false if there is none. */
bool outline_next(const struct outline *outline, const struct topic *topic, struct event_cursor *cursor);

#endif
