/* The time of day, beside the time of entries.
 *
 * The time of an entry (apply->time_ms) follows elapsed time: it never falls and does not leap, so all spans
 * are counted by it. What clocks show may be corrected, forward or back. So the state keeps by how much the
 * time of day is ahead of the entries' time: row KEY_WALL_TIME, set by `clock.set`, which the leader proposes
 * when the right clock says something else (coordd/node/time/entry_time.c). Times of day in arguments and rows
 * (FIELD_TIME with FIELD_WALL_TIME) are compared with wall_time_ms; all other times are the entries' and become
 * times of day when they are shown.
 *
 * Sums are modulo 2^64: "ahead" by nearly that much is behind. Below level 3 both times are one. */
#ifndef COORDD_COORD_WALL_TIME_H
#define COORDD_COORD_WALL_TIME_H

#include "coord/apply.h"

uint64_t wall_time_ahead_ms(struct rows *rows); /* of the entries' time */
uint64_t wall_time_ms(const struct apply *apply);

/* Makes times of day of the entries' times in it, to show them: a copy of its own (record_copy). */
void wall_time_show(const struct record *record, void *data, uint64_t ahead_ms);

/* The command by which it is set: when it is applied, the time of day is that. */
struct clock_set_args {
    uint64_t wall_time_ms;
};
extern const struct operation *const operation_clock_set; /* in the table of wait.c */
extern const struct record clock_set_record;
void clock_set(struct apply *apply, const void *args);

#endif
