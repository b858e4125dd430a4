/* The event loop of the node. node_turn runs one iteration; README.md describes its phases. */
#include "coordd/node/node.h"

#include "base/check.h"
#include "base/min_max.h"
#include "coord/primitive/group/rows/heartbeats.h"
#include "coord/primitive/group/rows/heartbeats_members.h"
#include "coord/primitive/group/transitions/heartbeats_deadline.h"
#include "coord/lease/lease_clock.h"
#include "coordd/node/applying.h"
#include "coordd/node/cluster/bootstrap.h"
#include "coordd/node/cluster/cluster_request.h"
#include "coordd/node/cluster/foreign_peers.h"
#include "coordd/node/cluster/incarnation.h"
#include "coordd/node/cluster/levels.h"
#include "coordd/node/cluster/members.h"
#include "coordd/node/cluster/reports.h"
#include "coordd/node/context.h"
#include "coordd/node/disk/backups.h"
#include "coordd/node/disk/committing.h"
#include "coordd/node/disk/compacting.h"
#include "coordd/node/disk/ledger.h"
#include "coordd/node/disk/saving.h"
#include "coordd/node/disk/snapshot_receiver.h"
#include "coordd/node/disk/snapshot_sender.h"
#include "coordd/node/dispatch.h"
#include "coordd/node/leader/contacts.h"
#include "coordd/node/leader/leader_tasks.h"
#include "coordd/node/leader/leadership.h"
#include "coordd/node/leader/member_loads.h"
#include "coordd/node/leader/succession.h"
#include "coordd/node/readiness.h"
#include "coordd/node/request/access/authorize.h"
#include "coordd/node/request/holders.h"
#include "coordd/node/request/pending.h"
#include "coordd/node/request/reads/question.h"
#include "coordd/node/request/reads/question_ttls.h"
#include "coordd/node/request/writes/proposals.h"
#include "coordd/node/request/reads/reads.h"
#include "coordd/node/request/reads/renewals.h"
#include "coordd/node/request/requests.h"
#include "coordd/node/time/entry_time.h"
#include "coordd/node/time/wall_clocks.h"
#include "coordd/node/view.h"
#include "coordd/node/wakeup.h"
#include "coordd/node/wire.h"
#include "coordd/peers/peers.h"
#include "coordd/watch/watch.h"
#include "raft/message.h"
#include "storage/log/raftlog_damage.h"

/* --- collecting the input --- */

/* Returns how many bytes of large commands this turn takes from the mailbox. They cost about 8 ms per MiB,
 * which delays every other request of the turn. A slow disk gets larger batches, because most of the time
 * would otherwise be spent in flushes. None are taken during a flush, because they would only accumulate. */
static size_t large_bytes(const struct node *node)
{
    enum { MIN_BYTES = 256 * 1024, BYTES_PER_FLUSH_US = 1024 };
    if (saving_is_pending(node)) return 0;
    uint64_t bytes = MIN_BYTES + node->disk.saving.flush_us * BYTES_PER_FLUSH_US;
    return bytes < PROPOSED_BYTES_MAX ? (size_t)bytes : PROPOSED_BYTES_MAX;
}

/* A stalled event loop could not receive renewals, so the lease deadlines are extended by the stall (step
 * 5 in lib/coord/lease/README.md). An expiry that is in progress continues: its leases were due
 * after all the input received by then had been handled, and any later leader has a different term. */
static struct mail collect_input(struct node *node)
{
    uint64_t busy_ms = boottime_ms() - node->now_ms;
    peers_wait(node->peers, wakeup_next_ms(node));
    struct mail mail = mailbox_take(node->settings.mailbox, large_bytes(node));
    pending_receive(node->pending, mail.calls);
    uint64_t last_ms = node->now_ms;
    node_begin_turn(node, boottime_ms());
    applying_begin_turn(node);
    reads_begin_turn(node);
    renewals_begin_turn(node, busy_ms);
    succession_begin_turn(node, busy_ms);
    wall_clocks_refresh(node, entry_time_wall_ms(node));
    if (node->now_ms - last_ms > node->settings.heartbeat_ms) {
        raft_stalled(node->raft, node->now_ms - last_ms);
        lease_clock_gap(node->leases, node->now_ms - last_ms, node->now_ms);
        heartbeats_gap(node->heartbeats, node->now_ms - last_ms, node->now_ms);
    }
    if (node->leader.term) heartbeats_clock(node->heartbeats, node->now_ms, entry_time_now_ms(node));
    pending_clock(node->pending, node->leases, node->now_ms);
    node_publish_state(node);

    node_begin_step(node);
    return mail;
}

/* --- processing the input --- */

/* Reads entries from the log on disk for members that are behind, but not so far that they need a
 * snapshot. */
static void supply_entries(struct node *node)
{
    uint64_t to, first;
    while (raft_wants_entries(node->raft, &to, &first)) {
        enum { ENTRIES = 1024, BYTES = APPEND_BYTES_MAX };
        struct raft_entry *entries = arena_alloc(&node->turn, ENTRIES * sizeof *entries);
        size_t count = 0, bytes = 0;
        while (count < ENTRIES && bytes < BYTES &&
               raftlog_read_applied(node->contents.log, first + count, &node->turn, &entries[count]) == 0)
            bytes += entries[count++].payload.size;
        CHECK(count || raftlog_damage(node->contents.log));
        if (!count) return; /* The damaged entry is about to be trimmed. */
        raft_supply(node->raft, to, entries, count);
    }
}

/* A leader that steps down leaves its leases and group members in memory, because they may be millions. */
static void free_earlier_terms(struct node *node)
{
    enum { BATCH = 1024 };
    if (!lease_clock_free_forgotten(node->leases, BATCH)) node_run_again(node);
    if (!heartbeats_free_forgotten(node->heartbeats, BATCH)) node_run_again(node);
}

static void step(struct node *node, struct mail mail, const struct peer_frame *frames)
{
    suspension_begin_turn(node);
    struct notice_chain gone = requests_notices(node, mail.notices);
    /* Frames are dropped while the log cannot be written. Their senders repeat them, except for greetings. */
    if (node->disk.saving.blocked) {
        snapshot_sender_cancel(node); /* Its streams may be what has filled the disk. */
        dispatch_greetings(node, frames);
        reports_broadcast(node);
        requests_calls(node, mail.calls);
        requests_gone(node, gone);
        return;
    }
    snapshot_receiver_install(node);
    scrubbing_repair_log(node);
    compacting_turn(node);
    dispatch_frames(node, frames);
    raft_tick(node->raft, node->now_ms);
    leadership_refresh(node);
    idle_follower_turn(node, mail.calls.first != NULL);
    if (mail.calls.first)
        authorize_refresh(node); /* A snapshot or a restart may have turned access control on. */
    requests_calls(node, mail.calls);
    requests_gone(node, gone);
    requests_keep_session(node);
    requests_propose_cancels(node);
    free_earlier_terms(node);
    leader_tasks_propose(node);
    proposals_send(node);
    receipts_turn(node);
    renewals_review_pause(node);
    known_ttls_turn(node);
    questions_send(node);
    members_tick(node);
    cluster_request_tick(node);
    levels_tick(node);
    link_rates_tick(node);
    fitness_tick(node);
    reports_broadcast(node);
    requests_retry_postponed(node);
    foreign_peers_tick(node);
    authorize_tick(node);
    incarnation_tick(node);
    snapshot_sender_send(node);
    snapshot_receiver_tick(node);
    supply_entries(node);
    saving_take_output(node);
}

/* --- sending Raft messages --- */

static void send(struct node *node, const struct raft_message *messages, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (!incarnation_may_send(node, &messages[i])) continue;
        contacts_send_message(node, &messages[i]);
        node->payload.size = 0;
        buffer_add_byte(&node->payload, WIRE_RAFT);
        raft_message_encode(&messages[i], &node->payload);
        peers_send_on(node->peers, messages[i].to, messages[i].in_stream ? PEER_BULK : PEER_URGENT,
                      buffer_slice(&node->payload));
    }
    peers_flush(node->peers);
}

/* --- shutting down and responding --- */

/* During a shutdown, waits are cancelled through the log, so that no client is granted a lock after it was
 * notified that the node is stopping. Proposed commands get their responses when they are applied. A
 * leader then transfers its leadership, and the holders of streams get the remaining time to close them.
 * The time limit of this sequence must stay below the watchdog's. */
static bool still_has_work(struct node *node)
{
    bool others = !node_is_alone(node);
    bool in_flight = node->request.proposals.count > 0 || pending_waiting(node->pending) > 0;
    if (node->disk.saving.blocked) return true;
    uint64_t limit_ms = lesser(node_hold_ms(node) / 2, CALL_TIMEOUT_MS);
    if (node->now_ms >= node->stopping_ms + limit_ms && (others || !in_flight)) return false;
    if (in_flight || raft_transferring(node->raft) || dormancy_delays_stop(node)) return true;
    if (!others || !node->leader.term || node->leader.succession.tried_at_shutdown)
        return watches_have_holders(node->watches);
    succession_at_shutdown(node);
    node_run_again(node);
    return true;
}

static void stop_when_idle(struct node *node)
{
    if (!node->stopping || still_has_work(node)) return;
    holders_shut_down(node);
    proposals_forget_sent(node);
    pending_stop(node->pending, OUTCOME_OUTCOME_UNKNOWN, OUTCOME_OUTCOME_UNKNOWN);
    pending_deliver(node->pending);
    watches_post(node->watches);
    if (state_dirty(node->contents.state)) state_commit(node->contents.state);
    node_mark_stopped(node);
}

/* Renewals are served first, and their responses do not wait for slow reads. */
static void serve_read_rounds(struct node *node)
{
    question_ttls_add_all(node); /* These responses come from the entries that were just applied. */
    questions_serve(node);
    question_ttls_add_all(node); /* These come from the questions. */
    leader_tasks_confirmed(node);
    if (reads_are_slow(node)) {
        pending_deliver(node->pending);
        peers_flush(node->peers);
    }
    requests_serve_reads(node);
}

/* On the leader, entries that are already committed and persisted do not wait for the flush of newer
 * entries. A follower does not respond early, because its acknowledgement to the leader has priority. */
static void respond_early(struct node *node)
{
    node_refresh_clock(node);
    applying_committed(node);
    node_publish_state(node);
    serve_read_rounds(node);
    pending_deliver(node->pending);
    watches_post(node->watches);
    peers_flush(node->peers);
}

bool node_turn(struct node *node)
{
    if (node->cluster.bootstrap) return bootstrap_turn(node);
    committing_wait(node);
    saving_wait(node);
    struct mail mail = collect_input(node);
    committing_poll(node);
    saving_poll(node);
    if (ledger_measure(node)) disk_health_report_space(node);
    step(node, mail, peers_take(node->peers));
    if (!node->disk.saving.blocked) {
        send(node, node->disk.saving.output.now, node->disk.saving.output.now_count);
        if (node->leader.term) respond_early(node);
    }
    bool saved = saving_turn(node);
    node_refresh_clock(node);
    if (saved) {
        send(node, node->disk.saving.output.after, node->disk.saving.output.after_count);
        applying_committed(node);
        raft_applied(node->raft, node->apply.index, node->apply.kept_count);
        leadership_refresh(node);
        applying_note_current(node);
    }
    if (node->status.commit != node->view.commit && !node_is_alone(node) && !idle_follower_spares_turn(node))
        node_run_again(node); /* The followers must learn the new commit index. */
    if (node->apply.behind_since_ms && !committing_pauses_applying(node)) node_run_again(node);
    node_publish_state(node);
    serve_read_rounds(node);
    node->view.ready = readiness_check(node);
    /* This runs after the responses, so that a slow turn does not reject a call that it can serve. */
    requests_reject_overdue(node);
    watches_expire(node->watches, node_read_time_ms(node));
    watches_turn(node->watches);
    member_loads_tick(node);
    requests_rerun_reads(node, watches_due(node->watches));
    requests_serve_reads(node);
    backups_write(node);
    pending_deliver(node->pending);
    watches_post(node->watches);
    history_care_tick(node);
    committing_tick(node);
    scrubbing_tick(node);
    stop_when_idle(node);
    peers_flush(node->peers);
    view_publish(node);
    return !node->stopped;
}
