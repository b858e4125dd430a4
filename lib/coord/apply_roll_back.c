/* Rolls back the rows and the output of an entry, for a transaction or a batch that fails. */
#include "coord/event.h"

void apply_roll_back(struct apply *apply, const struct apply *before)
{
    rows_savepoint_end(apply->rows, false);
    bool moves_horizon = apply->moves_horizon; /* The error response may reveal that a deadline has passed. */
    *apply = *before;
    apply->moves_horizon = moves_horizon;
    if (apply->answers.last) apply->answers.last->link.next = NULL;
    if (apply->lease_changes.last) apply->lease_changes.last->link.next = NULL;
    if (apply->events.last) apply->events.last->link.next = NULL;
}
