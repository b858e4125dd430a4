/* A summary of the paths of the events that have left the history. README.md describes it. */
#ifndef COORDD_COORD_HISTORY_DROPPED_H
#define COORDD_COORD_HISTORY_DROPPED_H

#include "coord/apply.h"

struct dropped;

/* Returns a copy of the summary for dropped_store. Call it before the entry drops anything. */
struct dropped *dropped_load(struct apply *apply);
void dropped_add(struct dropped *dropped, struct slice path, uint64_t revision, uint64_t time_ms);
/* Also frees the summary. */
void dropped_store(struct rows *rows, struct dropped *dropped);
/* Forgets the summary, because the history is reset. */
void dropped_reset(struct rows *rows);

/* Returns the entry time of the newest dropped event, or 0 if it is unknown. */
uint64_t dropped_time_ms(struct rows *rows);
/* Like events_floor, for a client that has seen `revision`. An imported history lacks whatever etcd wrote after its
 * snapshot, so for a revision in that gap it begins with the new cluster. */
uint64_t history_floor_for(struct rows *rows, uint64_t revision);
/* Returns true if the history certainly has every event after `since` with this path or this prefix. */
bool history_is_complete(struct rows *rows, struct slice path, bool prefix, uint64_t since);

#endif
