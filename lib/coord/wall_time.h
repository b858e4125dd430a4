/* Wall-clock time, as opposed to entry time.
 *
 * Entry time (apply->time_ms) follows elapsed time. It never decreases or jumps, so all durations are
 * measured with it. A wall clock can be corrected in either direction. The state therefore stores how far
 * wall-clock time is ahead of entry time, in the row KEY_WALL_TIME. The command `clock.set` changes this
 * offset, and the leader proposes it when the trusted clock shows a different time
 * (coordd/node/time/entry_time.c).
 *
 * Wall-clock times in arguments and rows (FIELD_TIME with FIELD_WALL_TIME) are compared with wall_time_ms.
 * All other times are entry times, and are converted to wall-clock time when they are shown.
 *
 * The arithmetic is modulo 2^64, so a very large offset is a negative one. Below level 3, the two times
 * are equal. */
#ifndef COORDD_COORD_WALL_TIME_H
#define COORDD_COORD_WALL_TIME_H

#include "coord/apply.h"

uint64_t wall_time_ahead_ms(struct rows *rows); /* The offset from entry time. */
uint64_t wall_time_ms(const struct apply *apply);

/* Converts the entry times in a record to wall-clock times, for display. It changes `data` in place, so
 * pass a private copy (record_copy). */
void wall_time_show(const struct record *record, void *data, uint64_t ahead_ms);

/* The arguments of `clock.set`: the wall-clock time that corresponds to the time of its entry. */
struct clock_set_args {
    uint64_t wall_time_ms;
};
extern const struct operation *const operation_clock_set; /* Defined in the table of wait.c. */
extern const struct record clock_set_record;
void clock_set(struct apply *apply, const void *args);

#endif
