/* Decides whether a deadline has passed, whether or not its timer has run.
 *
 * An entry compares deadlines with its own time. A read cannot use its node's clock, because a later entry can
 * have an earlier time, and could then commit what the read has shown as aborted. Reads use the *horizon*
 * instead. It is the time of the last entry that acted on a deadline and left due timers behind. Without such
 * a backlog, there is no horizon and the rows are up to date. */
#ifndef COORDD_COORD_BACKGROUND_DUE_H
#define COORDD_COORD_BACKGROUND_DUE_H

#include "coord/apply.h"

/* `at_ms` is the entry time of a timer, or 0 if there is none. Always returns false below RULE_DUE_SETTLED. */
bool due_has_passed(struct apply *apply, uint64_t at_ms);
/* Returns 0 if there is no horizon. */
uint64_t due_horizon_ms(struct rows *rows);
/* Ends an entry that has set `moves_horizon`. */
void due_move_horizon(struct apply *apply);

#endif
