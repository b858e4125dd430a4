/* The rows of the event history, for the files event*.c. event.h describes their format. */
#ifndef COORDD_COORD_EVENT_ROW_H
#define COORDD_COORD_EVENT_ROW_H

#include "coord/event.h"

struct event_row {
    uint64_t index, part, total, before, time_ms;
    struct slice events; /* valid until the next put or delete */
};

/* Reads the row at (index, part), or the first one after it. */
bool event_row_from(struct rows *rows, uint64_t index, uint64_t part, struct event_row *row);
/* Reads the last row of the entry `index`, or the last one before it. */
bool event_row_last(struct rows *rows, uint64_t index, struct event_row *row);
/* Consumes one event. Its revision and time are not set. */
struct event *event_decode(struct arena *arena, struct slice *from);
/* Deletes the oldest row, and the rows that were kept for its events. */
void event_row_drop(struct apply *apply, const struct event_row *row);
_Noreturn void event_row_damaged(void);

/* Returns true if the oldest row must not be trimmed yet. A timer then continues the trimming. */
bool event_grace_keeps(struct apply *apply, const struct event_row *oldest, const struct event_row *newest);

#endif
