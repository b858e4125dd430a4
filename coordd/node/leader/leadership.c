/* Becoming leader and stepping down, and following whoever leads. A leader promises nothing before an entry
 * of its own term is applied (steps 1 and 6 of lib/coord/primitive/lease/README.md). */
#include "coordd/node/node_internal.h"

#include "base/mutant.h"
#include "coordd/clock.h"
#include "coordd/log.h"

static void count(struct reason_count *counts, const char *reason)
{
    size_t i = 0;
    while (i < REASONS_MAX - 1 && counts[i].reason && strcmp(counts[i].reason, reason) != 0) i++;
    counts[i].reason = reason;
    counts[i].count++;
}

static void note_leading(struct node *node)
{
    const struct candidacy *stood = &node->stood;
    const char *before = node_member_name(node, stood->leader);
    struct buffer text = {0};
    if (!stood->why) return;
    buffer_printf(&text, "leads in term %llu", (unsigned long long)node->leader_term);
    if (*before) buffer_printf(&text, ", after %s", before);
    if (*before && strcmp(stood->why, "leader_silent") == 0)
        buffer_printf(&text, ", which was not heard for %llu ms", (unsigned long long)stood->silent_ms);
    if (*before && strcmp(stood->why, "leader_gone") == 0) buffer_printf(&text, ", whose process ended");
    journal_writer_add(node, JOURNAL_LEADER, stood->why, buffer_slice(&text));
    buffer_free(&text);
    node->stood.why = NULL;
}

static void take(struct node *node, uint64_t term)
{
    node->leader_term = term;
    node->view.leaderships++;
    node->deferred_out = 0;
    node->deferred_burst = 1;
    lease_clock_start_leading(node->leases, node->rows, &node->arena, term, node->now_ms);
    lease_handoff_start_leading(node);
    bool known = contacts_start_leading(node);
    arena_reset(&node->arena);
    heartbeats_start_leading(node->heartbeats);
    entry_time_start_leading(node, state_mark(node->contents.state).time_ms);
    heartbeats_clock(node->heartbeats, node->now_ms, entry_time_now_ms(node));
    node->observing = (struct observations){0};
    read_index_restart(node);
    proposals_leadership(node);
    LOG(INFO, "became leader", {"term", log_number(term)}, {"applied", log_number(node->applied)},
        {"leases", log_number(lease_clock_count(node->leases))},
        {"last_renewals", known ? "known" : "unknown"});
    note_leading(node);
}

static const char *why_it_left(const struct node *node)
{
    const struct raft_member *self =
        raft_config_member(raft_config_in_force(node->raft), node->identity.node);
    if (node->hands_over) return node->hands_over;
    if (node->status.term > node->leader_term) return "later_term"; /* another node stood meanwhile */
    return self && self->membership == RAFT_VOTER ? "no_quorum" : "removed";
}

static void leave(struct node *node)
{
    const char *why = why_it_left(node);
    LOG(INFO, "stepped down", {"why", why}, {"term", log_number(node->leader_term)});
    count(node->view.stepped_down, why);
    if (!node->stopping && strcmp(why, "later_term") != 0) /* that the next leader tells */
        journal_writer_add(node, JOURNAL_LEADER, why,
                           arena_printf(&node->turn, "stepped down, having led in term %llu",
                                        (unsigned long long)node->leader_term));
    node->hands_over = NULL;
    node->leader_term = 0;
    node->expiry.stage = EXPIRY_IDLE;
    node->expiry.index = node->expiry.after_ms = 0;
    lease_clock_stop_leading(node->leases);
    heartbeats_stop_leading(node->heartbeats);
    read_index_restart(node);
}

void leadership_peer_exited(struct node *node, uint64_t from)
{
    if (raft_gone(node->raft, from, node->now_ms)) node->leader_gone = from;
}

/* It stands for election since a moment ago; whom it followed is still in leader_seen, or in leader_gone. */
static void stand(struct node *node)
{
    uint64_t silent_ms = node->status.heard_ms ? node->now_ms - node->status.heard_ms : 0;
    uint64_t leader = node->leader_gone ? node->leader_gone : node->leader_seen;
    const char *why = node->leader_gone                          ? "leader_gone"
                      : !leader || leader == node->identity.node ? "no_leader"
                      : silent_ms < node->settings.election_ms   ? "handed_over"
                                                                 : "leader_silent";
    if (raft_config_in_force(node->raft)->member_count == 1) return;
    if (strcmp(why, "handed_over") == 0) node->disk.given_ms = node->now_ms;
    LOG(INFO, "standing for election", {"why", why}, {"leader", node_member_name(node, leader)},
        {"silent_for_ms", log_number(silent_ms)}, {"term", log_number(node->status.term)});
    count(node->view.stood, why);
    node->stood = (struct candidacy){why, leader, silent_ms};
}

/* Questions that went to another leader go to this one. */
static void follow(struct node *node)
{
    if (MUTANT(63)) proposals_term_applied(node, UINT64_MAX);
    node->leader_seen = node->status.leader;
    node->term_seen = node->status.term;
    if (node->status.leader) node->leader_gone = 0;
    read_index_restart(node);
    if (!node->status.leader)
        LOG(INFO, "no leader is known", {"term", log_number(node->status.term)});
    else if (node->status.leader != node->identity.node)
        LOG(INFO, "following", {"leader", node_member_name(node, node->status.leader)},
            {"term", log_number(node->status.term)});
}

void leadership_refresh(struct node *node)
{
    node->status = raft_status(node->raft);
    const struct raft_status *status = &node->status;
    bool leads = status->role == RAFT_LEADER;
    if (node->role_seen == RAFT_FOLLOWER && status->role != RAFT_FOLLOWER) stand(node);
    node->role_seen = status->role;
    if (node->leader_term && (!leads || status->term != node->leader_term)) leave(node);
    if (!node->leader_term && leads && status->ready && node->applied >= status->ready_index)
        take(node, status->term);
    if (!raft_transferring(node->raft))
        node->hands_over = NULL;
    else if (!node->hands_over)
        node->hands_over = "asked";
    if (node->leader_term) {
        succession_check_disk(node);
        succession_check_clock(node);
    }
    if (status->leader != node->leader_seen || (status->leader && status->term != node->term_seen))
        follow(node);
    if (node_open_term(node))
        node->unable_since_ms = 0;
    else if (!node->unable_since_ms)
        node->unable_since_ms = node->now_ms;
    session_publish(node);
}
