/* See wakeup.h. */
#include "coordd/node/wakeup.h"

#include "coord/lease/lease_clock.h"
#include "coordd/node/context.h"
#include "coordd/node/disk/backups.h"
#include "coordd/node/disk/committing.h"
#include "coordd/node/disk/saving.h"
#include "coordd/node/leader/deferred_work.h"
#include "coordd/node/leader/expiry.h"
#include "coordd/node/leader/observations.h"
#include "coordd/node/request/reads/question.h"
#include "coordd/node/request/writes/admission.h"
#include "coordd/node/request/pending.h"
#include "coordd/node/request/writes/proposals.h"
#include "coordd/watch/discovery_loads.h"
#include "coordd/watch/watch.h"

enum { INSTALL_RETRY_MS = 20 }; /* The pause between attempts to install a received snapshot. */

static void earliest(uint64_t *until_ms, uint64_t at_ms)
{
    if (at_ms < *until_ms) *until_ms = at_ms;
}

static bool has_immediate_work(struct node *node)
{
    if (node->run_again || !proposals_idle(node)) return true;
    if (node_is_below_floor(node)) return false;
    if (!node->request.session.id && !node->request.session.requested_ms && node_open_term(node)) return true;
    return node->leader.term && deferred_work_is_due(node);
}

uint64_t wakeup_next_ms(struct node *node)
{
    uint64_t now_ms = node->now_ms, until_ms = now_ms + 1000;
    uint64_t paused_ms = node->request.renewals.pause_until_ms;
    if (node->request.reads.queue.count && !paused_ms && !response_backlog_is_full()) return 0;
    if (node->disk.saving.blocked) return now_ms + 100;
    if (has_immediate_work(node)) return 0;
    if (node->crowded || response_backlog_is_full()) return now_ms + 1;
    if (paused_ms) earliest(&until_ms, paused_ms);
    earliest(&until_ms, raft_next_ms(node->raft));
    earliest(&until_ms, saving_next_ms(node));
    earliest(&until_ms, pending_next_ms(node->pending));
    earliest(&until_ms, watches_next_ms(node->watches));
    earliest(&until_ms, discovery_loads_next_ms(node->watches));
    earliest(&until_ms, proposals_next_ms(node));
    earliest(&until_ms, admission_next_ms(node));
    earliest(&until_ms, questions_next_ms(node));
    if (node->request.time_barrier.retry_ms > now_ms)
        earliest(&until_ms, node->request.time_barrier.retry_ms);
    if (node->disk.snapshot_receiver.complete) earliest(&until_ms, now_ms + INSTALL_RETRY_MS);
    earliest(&until_ms, backups_next_ms(node));
    earliest(&until_ms, committing_next_ms(node));
    if (node->leader.unknown_since_ms || node->stopping)
        earliest(&until_ms, now_ms + node->settings.heartbeat_ms / 2);
    if (!node->request.session.id) earliest(&until_ms, now_ms + node->settings.heartbeat_ms);
    if (!node->leader.term) return until_ms;
    earliest(&until_ms, now_ms + node->settings.heartbeat_ms / 2);
    if (node_is_below_floor(node)) return until_ms; /* The leader's tasks wait for the raise. */
    uint64_t timer_ms = deferred_work_timer_in_ms(node);
    if (timer_ms < 1000) earliest(&until_ms, now_ms + (timer_ms ? timer_ms : 1));
    earliest(&until_ms, expiry_next_ms(node));
    if (lease_clock_any_heard(node->leases)) earliest(&until_ms, now_ms + 1);
    earliest(&until_ms, observations_next_ms(node));
    return until_ms;
}
