/* A copy of the events of one revision, which outlasts the history. An event cursor reads it like the original.
 *
 * Rows: KEY_DROPPED revision part -> varint time, and the events as in event_row.h */
#ifndef COORDD_COORD_HISTORY_EVENT_COPY_H
#define COORDD_COORD_HISTORY_EVENT_COPY_H

#include "coord/history/event_row.h"

/* Returns false and stores nothing if the events are too large. The history must have the whole revision. */
bool event_copy_store(struct rows *rows, uint64_t revision);
bool event_copy_read(struct rows *rows, uint64_t revision, uint64_t part, struct event_row *row);
void event_copy_delete(struct rows *rows, uint64_t revision);

#endif
