/* A node that wins an election serves as the leader only after it has applied an entry of its own term
 * (steps 1 and 6 of lib/coord/primitive/lease/README.md). */
#include "coordd/node/leader/leadership.h"

#include "base/mutant.h"
#include "coord/primitive/group/heartbeats.h"
#include "coord/primitive/journal.h"
#include "coord/primitive/lease/lease_clock.h"
#include "coordd/log.h"
#include "coordd/node/context.h"
#include "coordd/node/leader/contacts.h"
#include "coordd/node/leader/deferred_work.h"
#include "coordd/node/leader/expiry.h"
#include "coordd/node/leader/lease_handoff.h"
#include "coordd/node/leader/observations.h"
#include "coordd/node/leader/succession.h"
#include "coordd/node/request/journal_writer.h"
#include "coordd/node/request/proposals.h"
#include "coordd/node/request/read_index.h"
#include "coordd/node/request/session.h"
#include "coordd/node/time/entry_time.h"

static void count(struct reason_count *counts, const char *reason)
{
    size_t i = 0;
    while (i < REASONS_MAX - 1 && counts[i].reason && strcmp(counts[i].reason, reason) != 0) i++;
    counts[i].reason = reason;
    counts[i].count++;
}

static void note_leading(struct node *node)
{
    const struct last_election *stood = &node->leader.last_election;
    const char *before = node_member_name(node, stood->leader);
    struct buffer text = {0};
    if (!stood->reason) return;
    buffer_printf(&text, "leads in term %llu", (unsigned long long)node->leader.term);
    if (*before) buffer_printf(&text, ", after %s", before);
    if (*before && strcmp(stood->reason, "leader_silent") == 0)
        buffer_printf(&text, ", which was not heard for %llu ms", (unsigned long long)stood->silent_ms);
    if (*before && strcmp(stood->reason, "leader_gone") == 0) buffer_printf(&text, ", whose process ended");
    journal_writer_add(node, JOURNAL_LEADER, stood->reason, buffer_slice(&text));
    buffer_free(&text);
    node->leader.last_election.reason = NULL;
}

static void take(struct node *node, uint64_t term)
{
    node->leader.term = term;
    node->view.leaderships++;
    deferred_work_reset(node);
    lease_clock_start_leading(node->leases, node->rows, &node->arena, term, node->now_ms);
    lease_handoff_start_leading(node);
    bool known = contacts_start_leading(node);
    arena_reset(&node->arena);
    heartbeats_start_leading(node->heartbeats);
    entry_time_start_leading(node, state_mark(node->contents.state).time_ms);
    heartbeats_clock(node->heartbeats, node->now_ms, entry_time_now_ms(node));
    observations_reset(node);
    read_index_restart(node);
    proposals_leadership(node);
    LOG(INFO, "became leader", {"term", log_number(term)}, {"applied", log_number(node->apply.index)},
        {"leases", log_number(lease_clock_count(node->leases))},
        {"last_renewals", known ? "known" : "unknown"});
    note_leading(node);
}

static const char *why_it_left(const struct node *node)
{
    const struct raft_member *self =
        raft_config_member(raft_config_in_force(node->raft), node->identity.node);
    if (node->leader.succession.reason) return node->leader.succession.reason;
    /* Another node has started an election. */
    if (node->status.term > node->leader.term) return "later_term";
    return self && self->membership == RAFT_VOTER ? "no_quorum" : "removed";
}

static void leave(struct node *node)
{
    const char *why = why_it_left(node);
    LOG(INFO, "stepped down", {"why", why}, {"term", log_number(node->leader.term)});
    count(node->view.stepped_down, why);
    /* The next leader records a later term in the journal. */
    if (!node->stopping && strcmp(why, "later_term") != 0)
        journal_writer_add(node, JOURNAL_LEADER, why,
                           arena_printf(&node->turn, "stepped down, having led in term %llu",
                                        (unsigned long long)node->leader.term));
    succession_stop_leading(node);
    node->leader.term = 0;
    expiry_stop_leading(node);
    lease_clock_stop_leading(node->leases);
    heartbeats_stop_leading(node->heartbeats);
    read_index_restart(node);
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
static void stand(struct node *node)
{
    uint64_t silent_ms = node->status.heard_ms ? node->now_ms - node->status.heard_ms : 0;
    uint64_t leader = node->leader.exited_leader ? node->leader.exited_leader : node->leader.seen_leader;
    const char *why = node->leader.exited_leader                 ? "leader_gone"
                      : !leader || leader == node->identity.node ? "no_leader"
                      : silent_ms < node->settings.election_ms   ? "handed_over"
                                                                 : "leader_silent";
    if (raft_config_in_force(node->raft)->member_count == 1) return;
    if (strcmp(why, "handed_over") == 0) succession_received(node);
    LOG(INFO, "standing for election", {"why", why}, {"leader", node_member_name(node, leader)},
        {"silent_for_ms", log_number(silent_ms)}, {"term", log_number(node->status.term)});
    count(node->view.stood, why);
    node->leader.last_election = (struct last_election){why, leader, silent_ms};
}

/* Records a new leader or the loss of one. Read requests that went to the previous leader are sent again. */
static void follow(struct node *node)
{
    if (MUTANT(63)) proposals_term_applied(node, UINT64_MAX);
    node->leader.seen_leader = node->status.leader;
    node->leader.seen_term = node->status.term;
    if (node->status.leader) node->leader.exited_leader = 0;
    read_index_restart(node);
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
    if (node->leader.seen_role == RAFT_FOLLOWER && status->role != RAFT_FOLLOWER) stand(node);
    node->leader.seen_role = status->role;
    if (node->leader.term && (!leads || status->term != node->leader.term)) leave(node);
    if (!node->leader.term && leads && status->ready && node->apply.index >= status->ready_index)
        take(node, status->term);
    succession_refresh(node);
    if (node->leader.term) {
        succession_check_disk(node);
        succession_check_clock(node);
    }
    if (status->leader != node->leader.seen_leader ||
        (status->leader && status->term != node->leader.seen_term))
        follow(node);
    if (node_open_term(node))
        node->leader.unknown_since_ms = 0;
    else if (!node->leader.unknown_since_ms)
        node->leader.unknown_since_ms = node->now_ms;
    session_publish(node);
}
