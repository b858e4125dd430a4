/* The order of deferred work.
 *
 * Each piece waits in a line, and a line runs in the order of arrival. An entry serves the line of grants first,
 * and then the other lines in turns, until it has done enough. If the grants leave no room, the next entry
 * serves only the other lines. A piece never runs in the entry that deferred it.
 *
 *     KEY_DEFERRED line index number shares -> primitive code, tag
 *     KEY_DEFERRED index number             -> the same, deferred below RULE_DEFERRED_TURNS
 *     KEY_WORK_TURN                         -> the next line, and whether it goes before the grants
 *
 * Below that rule, all functions here act like work_defer, and each entry runs the oldest piece. */
#ifndef COORDD_COORD_BACKGROUND_WORK_TURNS_H
#define COORDD_COORD_BACKGROUND_WORK_TURNS_H

#include "coord/apply.h"

/* A piece that shares its entry must tolerate that its object has already been granted in that entry. It adds
 * the objects that it visits to apply->steps. */
enum work_entry { WORK_NEEDS_ENTRY, WORK_SHARES_ENTRY };

/* Defers work for which a client is waiting. */
void work_defer_grant(struct apply *apply, uint8_t primitive, struct slice tag, enum work_entry entry);
/* Defers work that shares its entry, in the line of the named object. */
void work_defer_for(struct apply *apply, uint8_t primitive, struct slice object, struct slice tag);
/* Lets a running piece of that line put its remainder at the front. */
void work_resume_for(struct apply *apply, uint8_t primitive, struct slice object, struct slice tag);

/* Does the work of one `pulse` entry. */
void work_run(struct apply *apply);

#endif
