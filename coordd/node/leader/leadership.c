/* A node that wins an election serves as the leader only after it has applied an entry of its own term
 * (steps 1 and 6 of lib/coord/lease/README.md). */
#include "coordd/node/leader/leadership.h"

#include "coord/primitive/group/rows/heartbeats.h"
#include "coord/journal/journal.h"
#include "coord/lease/lease_clock.h"
#include "coordd/node/request/reads/question.h"
#include "coordd/process/log.h"
#include "coordd/node/context.h"
#include "coordd/node/request/writes/follower_streams.h"
#include "coordd/node/request/access/journal_writer.h"
#include "coordd/node/request/session.h"
#include "coordd/node/time/entry_time.h"

static void count_reason(struct reason_count *counts, const char *reason)
{
    size_t i = 0;
    while (i < REASONS_MAX - 1 && counts[i].reason && strcmp(counts[i].reason, reason) != 0) i++;
    counts[i].reason = reason;
    counts[i].count++;
}

static void journal_election(struct node *node)
{
    const struct last_election *election = &node->leader.last_election;
    const char *previous = node_member_name(node, election->leader);
    struct buffer text = {0};
    if (!election->reason) return;
    buffer_printf(&text, "became leader in term %llu", (unsigned long long)node->leader.term);
    if (*previous) buffer_printf(&text, ", after %s", previous);
    if (*previous && strcmp(election->reason, "leader_silent") == 0)
        buffer_printf(&text, ", which was unreachable for %llu ms", (unsigned long long)election->silent_ms);
    if (*previous && strcmp(election->reason, "leader_gone") == 0)
        buffer_printf(&text, ", whose process ended");
    journal_writer_add(node, JOURNAL_LEADER, election->reason, buffer_slice(&text));
    buffer_free(&text);
    node->leader.last_election.reason = NULL;
}

static void start_leading(struct node *node, uint64_t term)
{
    node->leader.term = term;
    node->view.leaderships++;
    deferred_work_reset(node);
    lease_clock_start_leading(node->leases, node->rows, &node->arena, term, node->now_ms);
    lease_clock_confirm(node->leases, node->leader.elected_ms);
    dormancy_start_leading(node);
    bool known = contacts_start_leading(node);
    arena_reset(&node->arena);
    heartbeats_start_leading(node->heartbeats);
    entry_time_start_leading(node, state_mark(node->contents.state).time_ms);
    heartbeats_clock(node->heartbeats, node->now_ms, entry_time_now_ms(node));
    observations_reset(node);
    questions_restart(node);
    follower_streams_start_leading(node);
    LOG(INFO, "became leader", {"term", log_number(term)}, {"applied", log_number(node->apply.index)},
        {"last_renewals", known ? "known" : "unknown"});
    journal_election(node);
}

static const char *step_down_reason(const struct node *node)
{
    const struct raft_member *self = node_member(node, node->identity.node);
    if (node->leader.succession.reason) return node->leader.succession.reason;
    /* Another node has started an election. */
    if (node->status.term > node->leader.term) return "later_term";
    return self && self->membership == RAFT_VOTER ? "no_quorum" : "removed";
}

static void step_down(struct node *node)
{
    const char *reason = step_down_reason(node);
    LOG(INFO, "stepped down", {"why", reason}, {"term", log_number(node->leader.term)});
    count_reason(node->view.stepped_down, reason);
    /* The next leader records a later term in the journal. */
    if (!node->stopping && strcmp(reason, "later_term") != 0)
        journal_writer_add(node, JOURNAL_LEADER, reason,
                           arena_printf(&node->turn, "stepped down as leader of term %llu",
                                        (unsigned long long)node->leader.term));
    succession_stop_leading(node);
    node->leader.term = 0;
    expiry_stop_leading(node);
    lease_clock_stop_leading(node->leases);
    heartbeats_stop_leading(node->heartbeats);
    questions_restart(node);
}

void leadership_open(struct node *node)
{
    node->leader.unknown_since_ms = node->now_ms;
}

void leadership_peer_exited(struct node *node, uint64_t from)
{
    if (raft_gone(node->raft, from, node->now_ms)) node->leader.exited_leader = from;
}

/* Records why this node has just started an election. The previous leader is still in seen_leader or in
 * exited_leader. */
static void record_election(struct node *node)
{
    uint64_t silent_ms = node->status.heard_ms ? node->now_ms - node->status.heard_ms : 0;
    uint64_t leader = node->leader.exited_leader ? node->leader.exited_leader : node->leader.seen_leader;
    const char *reason = node->leader.exited_leader                 ? "leader_gone"
                         : !leader || leader == node->identity.node ? "no_leader"
                         : silent_ms < node->settings.election_ms   ? "handed_over"
                                                                    : "leader_silent";
    if (node_is_alone(node)) return;
    if (strcmp(reason, "handed_over") == 0) succession_received(node);
    LOG(INFO, "starting an election", {"why", reason}, {"leader", node_member_name(node, leader)},
        {"silent_for_ms", log_number(silent_ms)}, {"term", log_number(node->status.term)});
    count_reason(node->view.elections, reason);
    node->leader.last_election = (struct last_election){reason, leader, silent_ms};
}

/* Records a new leader or the loss of one. Read requests that went to the previous leader are sent again. */
static void record_leader_change(struct node *node)
{
    node->leader.seen_leader = node->status.leader;
    node->leader.seen_term = node->status.term;
    node->leader.changed_ms = node->now_ms;
    if (node->status.leader) node->leader.exited_leader = 0;
    questions_restart(node);
    if (!node->status.leader)
        LOG(INFO, "no leader is known", {"term", log_number(node->status.term)});
    else if (node->status.leader != node->identity.node)
        LOG(INFO, "following", {"leader", node_member_name(node, node->status.leader)},
            {"term", log_number(node->status.term)});
}

void leadership_refresh(struct node *node)
{
    node_refresh_status(node);
    const struct raft_status *status = &node->status;
    bool leads = status->role == RAFT_LEADER;
    if (node->leader.seen_role == RAFT_FOLLOWER && status->role != RAFT_FOLLOWER) record_election(node);
    if (leads && node->leader.seen_role != RAFT_LEADER) node->leader.elected_ms = node->now_ms;
    node->leader.seen_role = status->role;
    if (node->leader.term && (!leads || status->term != node->leader.term)) step_down(node);
    if (!node->leader.term && leads && status->ready && node->apply.index >= status->ready_index)
        start_leading(node, status->term);
    succession_refresh(node);
    if (node->leader.term) succession_check(node);
    if (status->leader != node->leader.seen_leader ||
        (status->leader && status->term != node->leader.seen_term))
        record_leader_change(node);
    if (node_open_term(node))
        node->leader.unknown_since_ms = 0;
    else if (!node->leader.unknown_since_ms)
        node->leader.unknown_since_ms = node->now_ms;
    session_publish(node);
}
