/* A node is ready when it has a leader and a session, and nothing is known to make every write fail.
 *
 * A full disk or a full map alone does not make a node unready. It rejects writes that need space, but load
 * balancers must keep sending it the deletes, releases and renewals that still succeed. It becomes unready
 * only when it cannot append to its log at all. */
#include "coordd/node/readiness.h"

#include "base/min_max.h"
#include "coordd/process/log.h"
#include "coordd/node/context.h"
#include "coordd/node/request/authorize.h"
#include "coordd/node/request/proposals.h"

static bool has_lasted(const struct node *node, uint64_t since_ms, uint64_t duration_ms)
{
    return since_ms && node->now_ms >= since_ms + duration_ms;
}

static uint64_t stall_timeout_ms(const struct node *node)
{
    return larger(node_hold_ms(node), CALL_TIMEOUT_MS);
}

/* Commands are applied in the order in which they were sent, so one that is stuck blocks all later ones. This
 * detects the effect, whatever the cause is: for example, frames that do not reach the leader. */
static bool is_stuck(struct node *node, bool has_leader)
{
    struct readiness *readiness = &node->readiness;
    const struct proposal *oldest = node->request.proposals.sent.first;
    if (!oldest || !has_leader) {
        readiness->oldest_since_ms = 0;
    } else if (!readiness->oldest_since_ms || readiness->oldest != oldest->number) {
        readiness->oldest = oldest->number;
        readiness->oldest_since_ms = node->now_ms;
    }
    return has_lasted(node, readiness->oldest_since_ms, stall_timeout_ms(node));
}

/* A follower responds to a write when it has applied the entry itself. It cannot do so in time while it is
 * far behind the leader, for example while it receives a snapshot. */
static bool is_lagging(struct node *node, bool follows)
{
    struct readiness *readiness = &node->readiness;
    if (!follows)
        readiness->following_since_ms = 0;
    else if (!readiness->following_since_ms)
        readiness->following_since_ms = node->now_ms;
    return has_lasted(node, readiness->following_since_ms, stall_timeout_ms(node)) &&
           has_lasted(node, node->apply.current_ms, stall_timeout_ms(node));
}

static void report_stall(struct node *node, bool stuck, bool lagging)
{
    bool stalled = node->request.session.id && (stuck || lagging);
    if (stalled && !node->readiness.stalled)
        LOG(WARN, "not ready: writes through this node do not complete",
            {"why", lagging ? "it is too far behind the leader" : "its oldest write has not been committed"},
            {"applied", log_number(node->apply.index)},
            {"leader_commit", log_number(node->status.commit_heard)});
    node->readiness.stalled = stalled;
}

bool readiness_check(struct node *node)
{
    const struct raft_status *status = &node->status;
    bool follows = status->leader && status->leader != node->identity.node &&
                   node->now_ms - status->heard_ms < node->settings.election_ms;
    bool has_leader = node->leader.term || follows;
    bool stuck = is_stuck(node, has_leader), lagging = is_lagging(node, follows);
    report_stall(node, stuck, lagging);
    return has_leader && node->request.session.id && !node->stopping && !node->disk.saving.blocked &&
           !node->readiness.stalled && !has_lasted(node, node->apply.behind_since_ms, node_hold_ms(node)) &&
           authorize_is_ready(node);
}
