/* Reads the events of one revision from the history one at a time. Moving a cursor allocates nothing and decodes
 * only the path and the kind. A cursor is valid until the rows change, and it may be copied. */
#ifndef COORDD_COORD_EVENT_CURSOR_H
#define COORDD_COORD_EVENT_CURSOR_H

#include "coord/event.h"

/* The position of an event. It is the same on every node, and it stays valid while `revision` is above
 * events_floor. With only `revision` set, it is that of the revision's first event. */
struct event_place {
    uint64_t revision, part;
    size_t offset;  /* within the part */
    size_t ordinal; /* the number of earlier events in the revision */
};

struct event_cursor {
    struct event event;       /* the current event without its data; `revision` is set from the start */
    struct event_place place; /* of the current event */
    struct rows *rows;
    struct event_place next;
    struct slice part; /* the encoded events of the current part */
    bool whole;        /* The revision is known to have no other part. */
    bool is_copy;      /* The events have left the history (history/event_copy.h). */
};

/* Both put the cursor before an event. event_cursor_after finds the first revision after `after`, and returns
 * false if there is none. */
void event_cursor_open(struct event_cursor *cursor, struct rows *rows, struct event_place place);
bool event_cursor_after(struct event_cursor *cursor, struct rows *rows, uint64_t after);
/* Moves to the next event. Returns false at the end of the revision. */
bool event_cursor_next(struct event_cursor *cursor);
/* Returns the current event with its stored data, which the primitive's event_read has not completed yet. */
struct event *event_cursor_load(const struct event_cursor *cursor, struct arena *arena);

#endif
