/* Before each jump, the node finds out in real time which leases are still being renewed. The libraries and the
 * commands renew every 100 ms in a sandbox, so that this takes little time. */
#include "coordd/node/time/skipping.h"

#include "base/min_max.h"
#include "coord/lease/lease_clock.h"
#include "coord/primitive/group/heartbeats.h"
#include "coordd/node/context.h"
#include "coordd/node/leader/deferred_work.h"
#include "coordd/node/leader/expiry.h"
#include "coordd/node/leader/observations.h"
#include "coordd/node/request/pending.h"
#include "coordd/node/request/proposals.h"

enum {
    PATIENCE_MS = 1000,              /* A lease is abandoned after at least this much silence. */
    PATIENCE_AFTER_OUTAGE_MS = 3000, /* Clients pause between their retries. */
    PATIENCE_MAX_MS = 10000,         /* A client whose next renewal may be further away counts as alive. */
};

enum holder { HOLDER_ALIVE, HOLDER_GONE, HOLDER_UNKNOWN };

static bool is_settled(struct node *node)
{
    if (!node->leader.term || !node->view.ready || !node->request.session.id) return false;
    uint64_t now_ms = boottime_ms();
    return node->cluster.levels.cluster == node->settings.level &&
           node->apply.index == node->status.last_index && proposals_idle(node) &&
           pending_next_ms(node->pending) > now_ms && !deferred_work_is_due(node) &&
           deferred_work_timer_in_ms(node) > 0 && node->leader.expiry.stage == EXPIRY_IDLE &&
           expiry_next_ms(node) > now_ms && !node->leader.observations.round &&
           observations_next_ms(node) > now_ms;
}

bool skipping_settle(struct node *node)
{
    bool settled = is_settled(node);
    if (!settled) node_run_again(node);
    return settled;
}

/* Returns for how long after the lease's last contact a renewal can still be expected. */
static uint64_t patience_ms(struct node *node, const struct skip *skip, const struct lease_pace *pace)
{
    struct apply apply;
    struct lease_row row;
    apply_begin(&apply, node->rows, &node->arena, node->apply.index, 0, 0);
    bool has_client = lease_get(&apply, pace->lease, &row) && row.kind != LEASE_DELAY;
    arena_reset(&node->arena);
    if (!has_client) return 0;
    uint64_t ms = larger(2 * pace->interval_ms, pace->inherited ? PATIENCE_AFTER_OUTAGE_MS : PATIENCE_MS);
    /* The clients of other protocols do not know that this is a sandbox, and renew each third of the TTL. */
    bool is_foreign = row.kind == LEASE_ZNODES || (row.kind == LEASE_NAMED && skip->serves_etcd);
    return is_foreign ? larger(ms, row.ttl_ms / 2) : ms;
}

static enum holder holder_of(struct node *node, const struct skip *skip, const struct lease_pace *pace)
{
    if (pace->lease == node->request.session.id) return HOLDER_ALIVE;
    if (!pace->contact_ms) return HOLDER_GONE;
    if (pace->interval_ms && pace->contact_ms > skip->began_ms) return HOLDER_ALIVE;
    uint64_t until_ms = pace->contact_ms + patience_ms(node, skip, pace);
    if (until_ms <= node->now_ms) return HOLDER_GONE;
    /* Waiting for leases that are newer than the last jump would never end if clients keep creating them. */
    bool is_new = pace->contact_ms > skip->settled_ms;
    return is_new || until_ms > skip->settled_ms + PATIENCE_MAX_MS ? HOLDER_ALIVE : HOLDER_UNKNOWN;
}

/* Sets the time until the first abandoned lease runs out. Returns false if a renewal must be awaited first. */
static bool find_first_expiry(struct node *node, const struct skip *skip, uint64_t *in_ms)
{
    struct lease_pace pace;
    *in_ms = UINT64_MAX;
    for (size_t place = 0; lease_clock_next_pace(node->leases, &place, &pace);) {
        enum holder holder = holder_of(node, skip, &pace);
        if (holder == HOLDER_UNKNOWN) return false;
        if (holder == HOLDER_GONE) *in_ms = lesser(*in_ms, larger(pace.over_ms, node->now_ms) - node->now_ms);
    }
    return true;
}

static void age_abandoned_leases(struct node *node, const struct skip *skip, uint64_t by_ms)
{
    struct lease_pace pace;
    for (size_t place = 0; lease_clock_next_pace(node->leases, &place, &pace);) {
        if (holder_of(node, skip, &pace) != HOLDER_GONE) continue;
        lease_clock_age(node->leases, pace.lease, by_ms, node->now_ms);
        heartbeats_age(node->heartbeats, pace.lease, by_ms);
    }
}

bool skipping_step(struct node *node, struct skip *skip, uint64_t *jump_ms)
{
    uint64_t expiry_in_ms;
    *jump_ms = 0;
    if (!skipping_settle(node)) return true;
    if (!skip->settled_ms) skip->settled_ms = node->now_ms;
    if (!skip->left_ms) return false;
    if (!find_first_expiry(node, skip, &expiry_in_ms)) return true;
    *jump_ms = lesser(skip->left_ms, lesser(expiry_in_ms, deferred_work_timer_in_ms(node)));
    age_abandoned_leases(node, skip, *jump_ms);
    entry_time_skip(node, *jump_ms);
    skip->left_ms -= *jump_ms;
    skip->settled_ms = 0;
    node_run_again(node);
    return true;
}

void skipping_follow_clock(struct node *node)
{
    wall_clocks_refresh(node, entry_time_wall_ms(node));
}
