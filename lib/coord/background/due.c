#include "coord/background/due.h"

#include "coord/coord.h"
#include "coord/level.h"

static const uint8_t horizon_key = KEY_HORIZON;

uint64_t due_horizon_ms(struct rows *rows)
{
    return rows_number(rows, slice_of(&horizon_key, 1));
}

bool due_has_passed(struct apply *apply, uint64_t at_ms)
{
    if (!at_ms || at_ms > apply->time_ms || !rule_holds(apply, RULE_DUE_SETTLED)) return false;
    if (!apply->is_entry) return at_ms <= due_horizon_ms(apply->rows);
    apply->moves_horizon = true;
    return true;
}

void due_move_horizon(struct apply *apply)
{
    if (!rule_holds(apply, RULE_DUE_SETTLED)) return;
    bool backlog = coord_timer_ms(apply->rows) <= apply->time_ms;
    rows_set_number(apply->rows, slice_of(&horizon_key, 1), backlog ? apply->time_ms : 0);
}
