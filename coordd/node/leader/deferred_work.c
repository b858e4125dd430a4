/* See deferred_work.h. */
#include "coordd/node/leader/deferred_work.h"

#include "coord/coord.h"
#include "coordd/node/context.h"
#include "coordd/node/disk/space_recovery.h"
#include "coordd/node/propose.h"
#include "coordd/node/time/entry_time.h"

enum {
    DEFERRED_BURST_MAX = 64,
    BURST_BUDGET_MS = 10 /* The time budget for applying one burst. */
};

static const struct leader_work *current_work(struct node *node)
{
    struct leader_work *work = &node->leader.deferred.work;
    if (!work->known || work->applied != node->apply.index)
        *work = (struct leader_work){true, coord_has_deferred(node->rows), node->apply.index,
                                     coord_timer_ms(node->rows)};
    return work;
}

void deferred_work_reset(struct node *node)
{
    node->leader.deferred.in_flight = 0;
    node->leader.deferred.burst = 1;
}

static bool must_wait(const struct node *node, const struct operation *operation)
{
    return space_delays_work(node) || suspension_covers(node, operation, NULL);
}

static bool is_storage_full(const struct node *node)
{
    return node->disk.ledger.level == SPACE_FULL || node->disk.ledger.lacks_task_room;
}

bool deferred_work_is_due(struct node *node)
{
    return !node->leader.deferred.in_flight && current_work(node)->deferred &&
           !must_wait(node, operation_deferred);
}

void deferred_work_applied(struct node *node)
{
    if (node->leader.deferred.in_flight) node->leader.deferred.in_flight--;
}

void deferred_work_took(struct node *node, uint64_t ms)
{
    node->leader.deferred.spent_ms += ms;
}

/* Each entry does one piece of deferred work. While work remains, the burst doubles if the last one was
 * applied quickly, and halves if it exceeded its budget. Other writes go between the bursts. */
void deferred_work_propose(struct node *node)
{
    if (node->leader.deferred.in_flight || must_wait(node, operation_deferred)) return;
    if (!current_work(node)->deferred) {
        node->leader.deferred.burst = 1;
        return;
    }
    if (node->leader.deferred.spent_ms > BURST_BUDGET_MS)
        node->leader.deferred.burst = (node->leader.deferred.burst + 1) / 2;
    for (size_t i = 0; i < node->leader.deferred.burst; i++)
        if (node_propose(node, operation_deferred, &(struct deferred_args){is_storage_full(node)}, 0, 0))
            node->leader.deferred.in_flight++;
    if (node->leader.deferred.burst < DEFERRED_BURST_MAX &&
        node->leader.deferred.spent_ms <= BURST_BUDGET_MS / 2)
        node->leader.deferred.burst *= 2;
    node->leader.deferred.spent_ms = 0;
}

/* Timers are compared with the timestamp that the next entry would get. */
uint64_t deferred_work_timer_in_ms(struct node *node)
{
    uint64_t at_ms = current_work(node)->timer_ms;
    bool in_flight = node->leader.deferred.timer_term == node->leader.term &&
                     node->leader.deferred.timer_index > node->apply.index;
    if (at_ms == UINT64_MAX || in_flight || must_wait(node, operation_timer)) return UINT64_MAX;
    uint64_t now_ms = entry_time_now_ms(node);
    if (now_ms < node->time.entries.stamped_ms) now_ms = node->time.entries.stamped_ms;
    return at_ms > now_ms ? at_ms - now_ms : 0;
}

void deferred_work_propose_timers(struct node *node)
{
    if (deferred_work_timer_in_ms(node) != 0) return;
    node->leader.deferred.timer_term = node->leader.term;
    struct timer_args args = {is_storage_full(node)};
    node->leader.deferred.timer_index = node_propose(node, operation_timer, &args, 0, 0);
}
