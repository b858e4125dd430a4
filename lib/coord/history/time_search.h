/* Finds the revision that belongs to a time. */
#ifndef COORDD_COORD_HISTORY_TIME_SEARCH_H
#define COORDD_COORD_HISTORY_TIME_SEARCH_H

#include "coord/store/rows.h"

/* Returns the last revision that has events and is not later than the wall-clock time `time_ms`, or 0 if the
 * history begins later. Entry times are converted as they are for display, so the time that an event shows
 * includes that event. The result is final once an entry with a later time has been applied. */
uint64_t history_revision_at(struct rows *rows, uint64_t time_ms);

#endif
