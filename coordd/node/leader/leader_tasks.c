/* What the node proposes by itself: expiries, what members are seen to be, deferred work, timers, ends of
 * waits. */
#include "coordd/node/node_internal.h"

#include "base/check.h"
#include "base/memory.h"
#include "base/mutant.h"
#include "coord/level.h"
#include "coord/primitive/kv/kv.h"

enum {
    EXPIRE_BATCH = 384, /* leases without attachments; that many in one entry take about a millisecond */
    EXPIRE_LEAST = 64,
    HOLD_WORK = 3, /* what is attached to a lease costs that many times as much: 96 members or locks */
    HOLDS_MAX = 20000,
    PACE_MS = 1, /* from one entry of many to the next: others come between */
    DEFERRED_BURST_MAX = 64,
    DEFERRED_MS = 10, /* to apply those of one turn */
    CANCEL_BATCH = 1024,
    LOAD_BATCH = 2048 /* members in one turn of a new leader */
};

struct ending {
    uint64_t lease;
    size_t work;
    bool apart;      /* it needs an entry in which no other lease ends */
    struct map keys; /* that the entry changes */
};

static void count_hold(struct apply *apply, uint8_t primitive, struct slice what, void *context)
{
    struct ending *ending = context;
    size_t work = HOLD_WORK;
    if (primitive == lease_primitive.code) work = lease_on_expire_work(apply, ending->lease, &ending->keys);
    ending->apart |= work == SIZE_MAX || (primitive == KV_CODE && !lease_ends_key(&ending->keys, what));
    if (work != SIZE_MAX) ending->work += work;
}

/* Of one entry of many, in leases: others wait for its flush, and then for as long again at most, unless the
 * disk is quick. On a slow one there are fewer entries, of more. */
static size_t entry_work(const struct node *node)
{
    uint64_t work = node->flush_us * EXPIRE_BATCH / 1000;
    return work < EXPIRE_LEAST ? EXPIRE_LEAST : work > EXPIRE_BATCH ? EXPIRE_BATCH : work;
}

/* How many of the leases go into one entry: until it is enough work. */
static size_t ending_together(struct node *node, const struct lease_expire_item *items, size_t count)
{
    struct apply apply;
    struct ending ending = {.work = 0};
    size_t together = 0, enough = entry_work(node);
    apply_begin(&apply, node->rows, &node->arena, node->applied, 0, 0);
    for (; together < count && ending.work < enough && !ending.apart; ending.work++) {
        ending.lease = items[together].lease;
        lease_each_attachment(&apply, ending.lease, HOLDS_MAX, count_hold, &ending);
        together += !ending.apart || !together;
    }
    map_free(&ending.keys);
    arena_reset(&node->arena);
    return together;
}

/* What was confirmed holds for all that were due by then, however many entries it takes to end them. */
static void propose_expiry(struct node *node)
{
    struct expiry *expiry = &node->expiry;
    struct lease_expire_item *items = arena_alloc(&node->turn, EXPIRE_BATCH * sizeof *items);
    size_t due = lease_clock_due(node->leases, expiry->by_ms, items, entry_work(node));
    size_t count = ending_together(node, items, due);
    struct lease_expire_args args = {node->leader_term, {items, count}};
    uint64_t index = count ? node_propose(node, operation_lease_expire, &args, 0, 0) : 0;
    if (!index) count = 0;
    lease_clock_not_proposed(node->leases, items + count, due - count);
    node->view.expired_leases += count;
    if (index) {
        expiry->index = index;
        expiry->after_ms = node->now_ms + PACE_MS;
    }
    if (!index || lease_clock_next_ms(node->leases) > expiry->by_ms) expiry->stage = EXPIRY_IDLE;
}

/* When its next step is: at once (0), at that time, or when something else has come. */
static uint64_t expiry_next_ms(struct node *node)
{
    const struct expiry *expiry = &node->expiry;
    switch (expiry->stage) {
    case EXPIRY_IDLE:
        return lease_clock_next_ms(node->leases);
    case EXPIRY_DRAINING:
        return expiry->awaited ? UINT64_MAX : 0;
    case EXPIRY_CONFIRMING:
        return UINT64_MAX;
    case EXPIRY_READY:
        break;
    }
    return expiry->index > node->applied ? UINT64_MAX : expiry->after_ms;
}

static void step_expiry(struct node *node)
{
    struct expiry *expiry = &node->expiry;
    if (expiry->stage == EXPIRY_READY && expiry_next_ms(node) <= node->now_ms) propose_expiry(node);
    if (expiry->stage == EXPIRY_IDLE && lease_clock_next_ms(node->leases) <= node->now_ms) {
        expiry->stage = EXPIRY_DRAINING;
        expiry->by_ms = node->now_ms;
        expiry->number++;
        expiry->awaited = mailbox_barrier_count(node->settings.mailbox);
        if (expiry->awaited) mailbox_ask_barrier(node->settings.mailbox, expiry->number);
        return; /* what the peers had sent by now is read in the next turn at the latest */
    }
    if (expiry->stage == EXPIRY_DRAINING && expiry->awaited == 0) {
        expiry->stage = EXPIRY_CONFIRMING;
        expiry->round = raft_read(node->raft);
    }
}

/* Step 7: what is silent, and what was heard of again; lib/coord/primitive/lease/README.md. Silence counts
 * only until the leader last heard from a quorum. A leader that can send but not receive would otherwise use
 * up the leases of live clients, because the next leader commits its checkpoints. */
static void propose_silences(struct node *node)
{
    struct lease_silent_item *items = arena_alloc(&node->turn, EXPIRE_BATCH * sizeof *items);
    uint64_t *leases = arena_alloc(&node->turn, EXPIRE_BATCH * sizeof *leases);
    if (level_of(node->rows) < operation_lease_silent->level || MUTANT(182)) return;
    uint64_t heard_ms = node->status.heard_ms < node->now_ms ? node->status.heard_ms : node->now_ms;
    size_t count = lease_clock_silent(node->leases, heard_ms, items, EXPIRE_BATCH);
    if (count)
        node_propose(node, operation_lease_silent,
                     &(struct lease_silent_args){node->leader_term, {items, count}}, 0, 0);
    while ((count = lease_clock_heard(node->leases, leases, EXPIRE_BATCH))) {
        if (node_propose(node, operation_lease_heard, &(struct lease_heard_args){{leases, count}}, 0, 0))
            continue;
        lease_clock_not_heard(node->leases, leases, count);
        return;
    }
}

/* By now whoever had been heard when a round began that is confirmed is renewed. */
void leader_tasks_confirmed(struct node *node)
{
    struct expiry *expiry = &node->expiry;
    struct observations *observing = &node->observing;
    uint64_t round = raft_round_confirmed(node->raft);
    if (observing->round && round >= observing->round) observing->confirmed = true;
    if (MUTANT(61) && expiry->stage == EXPIRY_CONFIRMING) expiry->stage = EXPIRY_READY;
    if (expiry->stage == EXPIRY_CONFIRMING && round >= expiry->round) expiry->stage = EXPIRY_READY;
}

static void propose_observations(struct node *node)
{
    struct observations *observing = &node->observing;
    size_t most = entry_work(node) / HOLD_WORK;
    struct observe_item *items = arena_alloc(&node->turn, most * sizeof *items);
    size_t count = heartbeats_due(node->heartbeats, observing->by_ms, items, most);
    observing->round = 0;
    if (!count) return;
    struct group_observe_args args = {node->leader_term, {items, count}};
    uint64_t index = node_propose(node, operation_group_observe, &args, 0, 0);
    if (index) {
        observing->index = index;
        observing->after_ms = node->now_ms + PACE_MS;
    } else {
        heartbeats_not_proposed(node->heartbeats, items, count);
        observing->after_ms = node->now_ms + node->settings.heartbeat_ms;
    }
}

/* When there is something to do about members: at once (0), at that time, or when something else has come. */
static uint64_t observing_next_ms(struct node *node)
{
    const struct observations *observing = &node->observing;
    if (!heartbeats_ready(node->heartbeats)) return 0;
    if (observing->round) return observing->confirmed ? 0 : UINT64_MAX;
    if (observing->index > node->applied) return UINT64_MAX;
    uint64_t next_ms = heartbeats_next_ms(node->heartbeats);
    return next_ms > observing->after_ms ? next_ms : observing->after_ms;
}

static void date_member(void *heartbeats, uint64_t lease, int64_t at_ms)
{
    heartbeats_set_last_contact(heartbeats, lease, at_ms);
}

static void step_observing(struct node *node)
{
    struct observations *observing = &node->observing;
    bool was_loaded = heartbeats_ready(node->heartbeats);
    bool loaded = heartbeats_load(node->heartbeats, node->rows, &node->arena, node->now_ms, LOAD_BATCH);
    arena_reset(&node->arena);
    if (loaded && !was_loaded) lease_clock_each_contact(node->leases, date_member, node->heartbeats);
    if (!loaded || observing_next_ms(node) > node->now_ms) return;
    if (observing->round) {
        propose_observations(node);
        return;
    }
    observing->by_ms = node->now_ms;
    observing->round = raft_read(node->raft);
    observing->confirmed = false;
}

static const struct leader_work *duties(struct node *node)
{
    struct leader_work *duties = &node->duties;
    if (!duties->known || duties->applied != node->applied)
        *duties = (struct leader_work){true, coord_has_deferred(node->rows), node->applied,
                                       coord_timer_ms(node->rows)};
    return duties;
}

/* One entry does one piece of deferred work. While they all find some, twice as many go into the next turn,
 * as long as they take little time; others write between. */
static void propose_deferred(struct node *node)
{
    if (node->deferred_out) return;
    if (!duties(node)->deferred) {
        node->deferred_burst = 1;
        return;
    }
    if (node->deferred_ms > DEFERRED_MS) node->deferred_burst = (node->deferred_burst + 1) / 2;
    for (size_t i = 0; i < node->deferred_burst; i++)
        if (node_propose(node, operation_deferred, &(struct deferred_args){0}, 0, 0)) node->deferred_out++;
    if (node->deferred_burst < DEFERRED_BURST_MAX && node->deferred_ms <= DEFERRED_MS / 2)
        node->deferred_burst *= 2;
    node->deferred_ms = 0;
}

/* Until the first timer's time, by what an entry would be stamped with; UINT64_MAX: there is none, or an
 * entry that does it is under way. */
static uint64_t timer_in_ms(struct node *node)
{
    uint64_t at_ms = duties(node)->timer_ms;
    bool under_way = node->timer_term == node->leader_term && node->timer_index > node->applied;
    if (at_ms == UINT64_MAX || under_way) return UINT64_MAX;
    uint64_t now_ms = entry_time_now_ms(node);
    if (now_ms < node->stamped_ms) now_ms = node->stamped_ms;
    return at_ms > now_ms ? at_ms - now_ms : 0;
}

static void propose_timers(struct node *node)
{
    if (timer_in_ms(node) != 0) return;
    node->timer_term = node->leader_term;
    node->timer_index = node_propose(node, operation_timer, &(struct timer_args){node->disk.full}, 0, 0);
}

/* The end of a wait goes the way of the wait itself. */
static void propose_cancels(struct node *node)
{
    struct wait_cancel_args cancel;
    for (size_t i = 0; i < CANCEL_BATCH && pending_next_cancel(node->pending, node->now_ms, &cancel); i++)
        proposals_add_own(node, operation_wait_cancel, &cancel);
}

void leader_tasks_propose(struct node *node)
{
    requests_keep_session(node);
    propose_cancels(node);
    if (!node->leader_term) return;
    step_expiry(node);
    propose_silences(node);
    step_observing(node);
    propose_deferred(node);
    entry_time_propose_wall_time(node);
    propose_timers(node);
    digests_propose(node);
    zone_updates_propose(node);
}

/* --- when to look again --- */

static void earliest(uint64_t *until_ms, uint64_t at_ms)
{
    if (at_ms < *until_ms) *until_ms = at_ms;
}

static bool works_at_once(struct node *node)
{
    if (node->hurry || !proposals_idle(node)) return true;
    if (!node->session && !node->session_asked_ms && node_open_term(node)) return true;
    return node->leader_term && !node->deferred_out && duties(node)->deferred;
}

uint64_t leader_tasks_next_ms(struct node *node)
{
    uint64_t now_ms = node->now_ms, until_ms = now_ms + 1000;
    if (node->save_blocked) return now_ms + 100;
    if (works_at_once(node)) return 0;
    if (node->crowded || answers_pile_up()) return now_ms + 1;
    earliest(&until_ms, raft_next_ms(node->raft));
    earliest(&until_ms, saving_next_ms(node));
    earliest(&until_ms, pending_next_ms(node->pending));
    earliest(&until_ms, watches_next_ms(node->watches));
    earliest(&until_ms, proposals_next_ms(node));
    earliest(&until_ms, read_index_next_ms(node));
    earliest(&until_ms, snapshot_sender_next_ms(node));
    earliest(&until_ms, backups_next_ms(node));
    if (state_dirty(node->contents.state)) {
        uint64_t commit_ms = committing_due_ms(node);
        earliest(&until_ms, commit_ms > now_ms ? commit_ms : now_ms + 1);
    }
    if (node->unable_since_ms || node->stopping)
        earliest(&until_ms, now_ms + node->settings.heartbeat_ms / 2);
    if (!node->session) earliest(&until_ms, now_ms + node->settings.heartbeat_ms);
    if (!node->leader_term) return until_ms;
    earliest(&until_ms, now_ms + node->settings.heartbeat_ms / 2);
    uint64_t timer_ms = timer_in_ms(node);
    if (timer_ms < 1000) earliest(&until_ms, now_ms + (timer_ms ? timer_ms : 1));
    earliest(&until_ms, expiry_next_ms(node));
    if (lease_clock_any_heard(node->leases)) earliest(&until_ms, now_ms + 1);
    earliest(&until_ms, observing_next_ms(node));
    return until_ms;
}
