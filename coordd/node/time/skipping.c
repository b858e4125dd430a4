/* Before each jump, the node finds out in real time which leases are still being renewed, and lets workers finish the
 * tasks that they have just claimed. The libraries and the commands renew every 100 ms in a sandbox, so that this takes
 * little time. */
#include "coordd/node/time/skipping.h"

#include "base/crc32c.h"
#include "base/min_max.h"
#include "coord/lease/lease_clock.h"
#include "coord/primitive/group/transitions/heartbeats_deadline.h"
#include "coord/primitive/queue/queue.h"
#include "coordd/node/context.h"
#include "coordd/node/leader/deferred_work.h"
#include "coordd/node/leader/expiry.h"
#include "coordd/node/leader/observations.h"
#include "coordd/node/request/pending.h"
#include "coordd/node/request/writes/proposals.h"

enum {
    PATIENCE_MS = 1000,              /* The wait for a renewal, or for the end of a task. */
    PATIENCE_AFTER_OUTAGE_MS = 3000, /* Clients pause between their retries. */
    PATIENCE_MAX_MS = 30000,         /* The longest wait for a client that renews rarely. */
};

enum holder {
    HOLDER_ALIVE,
    HOLDER_GONE,
    HOLDER_AWAITED, /* Its next renewal or its silence will soon decide. */
    HOLDER_UNKNOWN, /* That decision is too far away to wait for it. */
};

/* What the leases say about the next jump. */
struct survey {
    bool awaits_renewal;
    uint64_t
        unknown_lease; /* A lease that would run out during the skip if its unknown holder were gone, or 0. */
    uint64_t expiry_in_ms; /* The time until the first abandoned lease runs out. */
    uint64_t claims;       /* A digest of the tasks that live workers have claimed; 0 if there are none. */
};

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

/* Returns the time until which a renewal of the lease can be expected. */
static uint64_t patience_end_ms(struct node *node, const struct skip *skip, const struct lease_pace *pace)
{
    struct apply apply;
    struct lease_row row;
    apply_begin(&apply, node->rows, &node->arena, node->apply.index, 0, 0);
    bool has_client = lease_get(&apply, pace->lease, &row) && row.kind != LEASE_DELAY;
    arena_reset(&node->arena);
    if (!has_client) return 0;
    /* The clients of other protocols do not know that this is a sandbox, and renew each third of the TTL. */
    bool is_foreign = row.kind == LEASE_ZNODES || (row.kind == LEASE_NAMED && skip->serves_etcd);
    uint64_t overdue_ms = pace->contact_ms + larger(2 * pace->interval_ms, is_foreign ? row.ttl_ms / 2 : 0);
    /* The client may have been stalled by the test itself until the skip began. */
    uint64_t from_ms = larger(pace->contact_ms, skip->began_ms);
    return larger(overdue_ms, from_ms + (pace->inherited ? PATIENCE_AFTER_OUTAGE_MS : PATIENCE_MS));
}

static enum holder holder_of(struct node *node, const struct skip *skip, const struct lease_pace *pace)
{
    if (pace->lease == node->request.session.id) return HOLDER_ALIVE;
    if (!pace->contact_ms) return HOLDER_GONE;
    if (pace->interval_ms && pace->contact_ms > skip->began_ms) return HOLDER_ALIVE;
    uint64_t until_ms = patience_end_ms(node, skip, pace);
    if (until_ms <= node->now_ms) return HOLDER_GONE;
    /* Waiting for leases that are newer than the last jump would never end if clients keep creating them. */
    if (pace->contact_ms > skip->settled_ms) return HOLDER_ALIVE;
    return until_ms > skip->settled_ms + PATIENCE_MAX_MS ? HOLDER_UNKNOWN : HOLDER_AWAITED;
}

static void add_claim(struct apply *apply, uint8_t primitive, struct slice tag, void *context)
{
    struct survey *survey = context;
    (void)apply;
    if (primitive == QUEUE_CODE && !primitive_by_code(primitive)->is_wait(tag))
        survey->claims += (uint64_t)crc32c(0, tag.data, tag.size) + 1;
}

static struct survey survey_leases(struct node *node, const struct skip *skip)
{
    struct survey survey = {.expiry_in_ms = UINT64_MAX};
    struct lease_pace pace;
    struct apply apply;
    for (size_t place = 0; !survey.awaits_renewal && lease_clock_next_pace(node->leases, &place, &pace);) {
        uint64_t left_ms = larger(pace.over_ms, node->now_ms) - node->now_ms;
        switch (holder_of(node, skip, &pace)) {
        case HOLDER_ALIVE:
            apply_begin(&apply, node->rows, &node->arena, node->apply.index, 0, 0);
            lease_each_attachment(&apply, pace.lease, SIZE_MAX, add_claim, &survey);
            arena_reset(&node->arena);
            break;
        case HOLDER_GONE:
            survey.expiry_in_ms = lesser(survey.expiry_in_ms, left_ms);
            break;
        case HOLDER_AWAITED:
            survey.awaits_renewal = true;
            break;
        case HOLDER_UNKNOWN:
            if (left_ms <= skip->left_ms) survey.unknown_lease = pace.lease;
            break;
        }
    }
    return survey;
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
    *jump_ms = 0;
    if (!skipping_settle(node)) return true;
    if (!skip->settled_ms) skip->settled_ms = node->now_ms;
    if (!skip->left_ms) return false;
    struct survey survey = survey_leases(node, skip);
    skip->unknown_lease = survey.unknown_lease;
    if (skip->unknown_lease) return false;
    bool has_new_claims = survey.claims && survey.claims != skip->claims;
    if (survey.awaits_renewal || (has_new_claims && node->now_ms < skip->settled_ms + PATIENCE_MS))
        return true;
    *jump_ms = lesser(skip->left_ms, lesser(survey.expiry_in_ms, deferred_work_timer_in_ms(node)));
    age_abandoned_leases(node, skip, *jump_ms);
    entry_time_skip(node, *jump_ms);
    skip->left_ms -= *jump_ms;
    skip->settled_ms = 0;
    skip->claims = survey.claims;
    node_run_again(node);
    return true;
}

void skipping_follow_clock(struct node *node)
{
    wall_clocks_refresh(node, entry_time_wall_ms(node));
}

uint64_t skipping_expiry_in_ms(struct node *node, const struct skip *skip, uint64_t lease)
{
    struct lease_pace pace;
    for (size_t place = 0; lease_clock_next_pace(node->leases, &place, &pace);)
        if (pace.lease == lease)
            return holder_of(node, skip, &pace) == HOLDER_GONE
                       ? larger(pace.over_ms, node->now_ms) - node->now_ms
                       : 0;
    return 0;
}
