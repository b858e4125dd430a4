#include "tests/sim/world/short_history.h"

#include "coord/event.h"
#include "coord/history/history.h"
#include "coord/store/key.h"

enum { INTERVAL_MS = 2000, KEPT_BYTES = 8000 };

/* These seeds have no readers, because their checker needs the whole history. */
void short_history_step(struct sim_node *sim)
{
    static uint64_t next_ms;
    struct node *node = sim->node;
    struct slice progress;
    if (!node->view.ready || world.now_ms < next_ms) return;
    next_ms = world.now_ms + INTERVAL_MS;
    if (events_floor(node->rows)) mark(MARK_HISTORY_DROPPED);
    if (rows_get(node->rows, slice_of(&(uint8_t){KEY_COUNT}, 1), &progress) && !progress.size)
        mark(MARK_KEYS_COUNTED);
    if (world.seed % 8 == 5 && !world.calm && !world.script)
        proposals_add_own(node, operation_by_code(HISTORY_LIMIT_CODE),
                          &(struct history_limit_args){.kept_bytes = KEPT_BYTES});
}
