/* See idle_follower.h. */
#include "coordd/node/request/writes/idle_follower.h"

#include "base/min_max.h"
#include "coordd/node/context.h"
#include "coordd/node/request/pending.h"
#include "coordd/watch/watch.h"
#include "raft/commit_notice.h"

static bool awaits_commits(const struct node *node)
{
    struct watches_counts watches = watches_counts(node->watches);
    CHAIN_EACH (request, &node->request.questions.all, link)
        if (request->kind != &session_question) return true;
    return watches.streams || watches.kept || node->pending->lasting.count ||
           node->pending->by_number.count || node->request.proposals.count || !node->request.session.id;
}

static void permit_delay(struct node *node, uint64_t for_ms)
{
    node->request.idle_follower.until_ms = for_ms ? node->now_ms + for_ms : 0;
    if (node->status.role == RAFT_FOLLOWER && node->status.leader)
        node_send(node, node->status.leader, WIRE_IDLE, &(struct wire_idle){for_ms});
}

void idle_follower_turn(struct node *node, bool has_new_calls)
{
    struct idle_follower *idle = &node->request.idle_follower;
    if (has_new_calls || node->status.role != RAFT_FOLLOWER || awaits_commits(node)) {
        idle->client_ms = node->now_ms;
        if (idle->until_ms) permit_delay(node, 0);
    }
    if (node->now_ms >= idle->sample_ms + BUSY_LOG_MS) {
        idle->sample_ms = node->now_ms;
        idle->sample_index = node->status.last_index;
    }
    bool busy = node->status.last_index >= idle->sample_index + BUSY_LOG_ENTRIES;
    bool expires_soon = idle->until_ms <= node->now_ms + IDLE_FOLLOWER_MS / 2;
    if (busy && expires_soon && node->now_ms >= idle->client_ms + IDLE_FOLLOWER_MS)
        permit_delay(node, IDLE_FOLLOWER_MS);
}

void idle_follower_receive(struct node *node, uint64_t from, const struct wire_idle *idle)
{
    raft_delay_notices(node->raft, from,
                       idle->for_ms ? node->now_ms + lesser(idle->for_ms, IDLE_FOLLOWER_MS) : 0);
}

bool idle_follower_spares_turn(const struct node *node)
{
    if (node->leader.term) return !awaits_commits(node) && raft_delays_all_notices(node->raft);
    return node->now_ms < node->request.idle_follower.until_ms;
}
