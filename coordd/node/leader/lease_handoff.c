/* The remaining TTLs are not written to the log. Passing them on keeps a leadership transfer from
 * restarting the leases of dead clients. They are valid only if no renewal was confirmed after they were
 * sent, so:
 *
 * 1. After sending them, the leader responds to no renewal until it has applied an entry after the one
 *    that was last at that time. That entry comes from the next leader, or from this one if the transfer
 *    fails.
 * 2. The next leader uses them only if its term began directly after that last entry, and only for leases
 *    whose generation is unchanged. */
#include "coordd/node/leader/lease_handoff.h"

#include "coord/lease/lease_clock.h"
#include "coordd/node/context.h"
#include "coordd/node/leader/deferred_work.h"

/* The transfer waits for these frames, so their number is limited. Leases that do not fit restart with
 * their full TTL. */
enum { FRAMES_MAX = 16, ITEMS_MAX = 4096 /* Leases per frame. */ };

static void send_remaining_ttls(struct node *node, const struct raft_status *status)
{
    struct lease_silent_item *items = arena_alloc(&node->turn, ITEMS_MAX * sizeof *items);
    struct wire_remaining_ttls ttls = {status->last_index, status->last_term, {items, 0}};
    size_t cursor = 0;
    for (int frame = 0; frame < FRAMES_MAX; frame++) {
        ttls.items.count = lease_clock_remaining_ttls(node->leases, &cursor, node->now_ms, items, ITEMS_MAX);
        if (ttls.items.count) node_broadcast(node, WIRE_REMAINING_TTLS, &ttls);
    }
}

void lease_handoff_tick(struct node *node)
{
    struct lease_handoff *handoff = &node->leader.lease_handoff;
    struct raft_status status = raft_status(node->raft);
    bool transferring = raft_transferring(node->raft);
    if (!node->leader.term || (!transferring && node->apply.index > handoff->sent_at_index)) {
        handoff->sent_at_index = 0;
    } else if (transferring && !handoff->sent_at_index && !succession_is_draining(node)) {
        handoff->sent_at_index = status.last_index;
        send_remaining_ttls(node, &status);
    } else if (!transferring && handoff->sent_at_index == status.last_index) {
        deferred_work_propose_one(node);
    }
}

void lease_handoff_receive(struct node *node, const struct wire_remaining_ttls *ttls)
{
    struct lease_handoff *handoff = &node->leader.lease_handoff;
    const struct lease_silent_item *items = ttls->items.items;
    if (handoff->last != ttls->last || handoff->last_term != ttls->last_term) handoff->deadlines.size = 0;
    handoff->last = ttls->last;
    handoff->last_term = ttls->last_term;
    for (size_t i = 0; i < ttls->items.count; i++) {
        struct lease_silent_item item = items[i];
        item.left_ms += node->now_ms; /* Convert the remaining TTL to a deadline on this node's clock. */
        buffer_add(&handoff->deadlines, &item, sizeof item);
    }
}

void lease_handoff_start_leading(struct node *node)
{
    struct lease_handoff *handoff = &node->leader.lease_handoff;
    const struct raft_entry *previous = raft_entry_at(node->raft, node->status.ready_index - 1);
    const struct lease_silent_item *items = (const void *)handoff->deadlines.data;
    bool valid = previous && previous->index == handoff->last && previous->term == handoff->last_term;
    for (size_t i = 0; valid && i < handoff->deadlines.size / sizeof *items; i++)
        lease_clock_shorten(node->leases, items[i].lease, items[i].generation, items[i].left_ms);
    buffer_free(&handoff->deadlines);
    handoff->last = 0;
}

/* A renewal waits in three cases, numbered as in lib/coord/lease/README.md: the remaining TTLs
 * have been sent to the next leader (step 8), the renewal must first be checkpointed (step 7), or the
 * expiry of the lease is already in the log (step 2a). */
bool lease_handoff_delays_renewal(struct node *node, uint64_t lease, uint64_t arrived_ms)
{
    if (node->apply.index <= node->leader.lease_handoff.sent_at_index) return true;
    bool needs_checkpoint = lease_clock_hear(node->leases, lease, arrived_ms);
    if (needs_checkpoint && lease_clock_any_heard(node->leases)) node_run_again(node);
    return needs_checkpoint || lease_clock_state(node->leases, lease) == LEASE_EXPIRING;
}

void lease_handoff_free(struct node *node)
{
    buffer_free(&node->leader.lease_handoff.deadlines);
}
