/* The turn of the node. */
#include "coordd/node/node_internal.h"

#include "api/metrics/figures.h"
#include "base/check.h"
#include "base/mutant.h"
#include "coord/wall_time.h"
#include "coord/level.h"
#include "coordd/clock.h"
#include "coordd/log.h"
#include "raft/message.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* --- the only look at the world --- */

/* Large commands take a turn some 8 ms for each MiB, which all beside them wait for. Where a flush takes long
 * they go together, or most of the time would pass in flushes. Beside a flush they would pile up. */
static size_t large_bytes(const struct node *node)
{
    enum { LEAST = 256 * 1024, EACH_US = 1024 };
    if (node->saving.beside && !raftlog_flush_is_over(node->contents.log)) return 0;
    uint64_t bytes = LEAST + node->flush_us * EACH_US;
    return bytes < PROPOSED_BYTES_MAX ? (size_t)bytes : PROPOSED_BYTES_MAX;
}

/* A loop that stood still could not hear renewals: step 5 of lib/coord/primitive/lease/README.md. An expiry
 * under way goes on: what was due when it began was due after all that had been heard by then, and whoever
 * leads since has another term.
 */
static struct mail gather(struct node *node)
{
    peers_wait(node->peers, leader_tasks_next_ms(node));
    struct mail mail = mailbox_take(node->settings.mailbox, large_bytes(node));
    uint64_t last_ms = node->now_ms;
    node->now_ms = boottime_ms();
    node->hurry = node->crowded = false;
    node->applying_ms = 0;
    wall_clocks_refresh(node);
    if (node->now_ms - last_ms > node->settings.heartbeat_ms) {
        lease_clock_gap(node->leases, node->now_ms - last_ms);
        heartbeats_gap(node->heartbeats, node->now_ms - last_ms, node->now_ms);
        if (MUTANT(140) && node->expiry.stage == EXPIRY_READY) node->expiry.stage = EXPIRY_IDLE;
    }
    if (node->leader_term) heartbeats_clock(node->heartbeats, node->now_ms, entry_time_now_ms(node));
    pending_clock(node->pending, node->leases, node->now_ms);
    node_publish_state(node);
    node->saved_ms = node->now_ms;
    arena_reset(&node->turn);
    return mail;
}

/* --- step --- */

/* Members that are behind, but not too far, get entries from the log on disk. */
static void supply(struct node *node)
{
    uint64_t to, first;
    while (raft_wants_entries(node->raft, &to, &first)) {
        enum { ENTRIES = 1024, BYTES = APPEND_BYTES_MAX };
        struct raft_entry *entries = arena_alloc(&node->turn, ENTRIES * sizeof *entries);
        size_t count = 0, bytes = 0;
        while (count < ENTRIES && bytes < BYTES &&
               raftlog_read(node->contents.log, first + count, &node->turn, &entries[count]) == 0)
            bytes += entries[count++].payload.size;
        CHECK(count);
        raft_supply(node->raft, to, entries, count);
    }
}

static void step(struct node *node, struct mail mail, const struct peer_frame *frames)
{
    struct notice *gone = requests_notices(node, mail.notices);
    if (node->save_blocked) { /* frames are lost: whoever sent them sends again, but for greetings */
        dispatch_greetings(node, frames);
        requests_calls(node, mail.calls);
        requests_gone(node, gone);
        return;
    }
    snapshot_receiver_install(node);
    compacting_turn(node);
    dispatch_frames(node, frames);
    raft_tick(node->raft, node->now_ms);
    leadership_refresh(node);
    if (mail.calls) authorize_refresh(node); /* a snapshot, or a restart, may have turned it on */
    requests_calls(node, mail.calls);
    requests_gone(node, gone);
    leader_tasks_propose(node);
    proposals_send(node);
    read_index_send(node);
    members_tick(node);
    levels_tick(node);
    authorize_tick(node);
    incarnation_tick(node);
    snapshot_sender_send(node);
    supply(node);
    lease_handoff_tick(node);
    raft_output(node->raft, &node->output);
}

/* --- send --- */

bool node_send(struct node *node, uint64_t to, enum wire_kind kind, const void *data)
{
    node->payload.size = 0;
    wire_encode(kind, data, &node->payload);
    return peers_send(node->peers, to, buffer_slice(&node->payload));
}

static void send(struct node *node, const struct raft_message *messages, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (!incarnation_may_send(node, &messages[i])) continue;
        contacts_send_message(node, &messages[i]);
        node->payload.size = 0;
        buffer_add_byte(&node->payload, WIRE_RAFT);
        raft_message_encode(&messages[i], &node->payload);
        peers_send(node->peers, messages[i].to, buffer_slice(&node->payload));
    }
    peers_flush(node->peers);
}

/* --- keep --- */

/* The log keeps some of what the state has, for members that were away; unless room is short. */
void committing_trim_log(struct node *node)
{
    struct raftlog *log = node->contents.log;
    bool several = raft_config_in_force(node->raft)->member_count > 1 && !raftlog_short(log);
    size_t kept = several ? (size_t)(node->settings.log_keep_bytes / RAFTLOG_SEGMENT_BYTES) : 0;
    uint64_t index = raftlog_before_last(log, kept + 1);
    uint64_t synced = state_synced(node->contents.state).applied;
    if (synced < index) index = synced;
    uint64_t base = raftlog_trim(log, compacting_keep(node, snapshot_sender_keep(node, index)));
    raft_trimmed(node->raft, base);
    node->view.first_index = base + 1;
}

enum {
    COMMIT_MS = 200,
    COMMIT_PAGES = 512,
    COMMIT_BYTES = 1024 * 1024, /* of large entries, which make a commit long */
    LARGE_MS = 5                /* to apply what came in one turn */
};

/* The turn waits for the flush of a commit: on a slow disk there are fewer, of more. */
uint64_t committing_due_ms(const struct node *node)
{
    uint64_t pause_ms = node->commit_blocked ? 1000 : COMMIT_MS, rest_ms = 8 * node->commit_took_ms;
    return node->committed_ms + (rest_ms > pause_ms ? rest_ms : pause_ms);
}

static void commit_state(struct node *node)
{
    uint64_t began_ms = boottime_ms(), began_us = steady_us();
    bool full = state_commit(node->contents.state) == -ENOSPC;
    disk_time_add(&node->view.disk.commits, steady_us() - began_us);
    if (full) {
        if (!node->commit_blocked)
            LOG_FACT(ERROR,
                     "the disk is full: the state is kept in memory and in the log until there is room");
        node_replay(node);
    } else {
        committing_trim_log(node);
    }
    node->commit_blocked = full;
    node->large_bytes = 0;
    node->committed_ms = boottime_ms();
    node->commit_took_ms = node->committed_ms - began_ms;
}

/* Answers do not wait for the state: durability is the log's. */
static void keep(struct node *node)
{
    disk_health_refresh(node);
    if (!state_dirty(node->contents.state)) return;
    uint64_t due_ms = committing_due_ms(node);
    if (node->applying_ms >= LARGE_MS) due_ms += COMMIT_MS / 2; /* others have waited for that already */
    bool much = state_pages(node->contents.state) >= COMMIT_PAGES || node->large_bytes >= COMMIT_BYTES;
    if (node->now_ms >= due_ms || (much && !node->commit_blocked)) commit_state(node);
}

/* --- the end --- */

/* Waits are ended by the log, so that nobody is granted a lock after it was told that the node stops; what
 * was proposed is answered when it comes round. Then a leader hands over. All of it has a limit. */
static bool still_has_work(struct node *node)
{
    bool others = raft_config_in_force(node->raft)->member_count > 1;
    bool open = node->proposals.count > 0 || pending_waiting(node->pending) > 0;
    if (node->save_blocked) return true;
    if (node->now_ms >= node->stopping_ms + node_hold_ms(node) / 2 && (others || !open)) return false;
    if (open || raft_transferring(node->raft)) return true;
    if (!others || !node->leader_term || node->handed_over) return false;
    node->handed_over = true;
    if (raft_transfer(node->raft, succession_pick(node)) == RAFT_ACCEPTED) node->hands_over = "stopping";
    node->hurry = true;
    return true;
}

static void stop_when_idle(struct node *node)
{
    if (!node->stopping || still_has_work(node)) return;
    requests_refuse_all(node, OUTCOME_SHUTTING_DOWN, "");
    proposals_forget_sent(node);
    pending_stop(node->pending, OUTCOME_OUTCOME_UNKNOWN, OUTCOME_OUTCOME_UNKNOWN);
    pending_deliver(node->pending);
    watches_post(node->watches);
    if (state_dirty(node->contents.state)) state_commit(node->contents.state);
    node->stopped = true;
}

/* A leader answers from what it has applied, which must be all that was committed by then. */
static void answer_asks(struct node *node)
{
    if (node->leader_term && node->behind_since_ms) return;
    read_index_respond(node);
    leader_tasks_confirmed(node);
}

/* Answers tell what leases have left. */
static void look_at_clock_again(struct node *node)
{
    node->saved_ms = boottime_ms();
    pending_clock(node->pending, node->leases, node->saved_ms);
}

/* What a quorum has acknowledged and this node has saved before does not wait for the flush of what came
 * since. A follower's acknowledgement comes first. */
static void answer_early(struct node *node)
{
    look_at_clock_again(node);
    applying_committed(node);
    node_publish_state(node);
    answer_asks(node);
    pending_deliver(node->pending);
    watches_post(node->watches);
    peers_flush(node->peers);
}

/* What this node hears of is applied later, when it is durable here. Where that takes long there is always
 * more to come: then it is known of an earlier moment. */
static void note_current(struct node *node)
{
    const struct raft_status *status = &node->status;
    for (int i = 0; i < 2 && node->applied >= node->next_index; i++) {
        if (node->next_current_ms > node->current_ms) node->current_ms = node->next_current_ms;
        node->next_index = status->commit_heard;
        node->next_current_ms = status->heard_ms;
    }
}

bool node_turn(struct node *node)
{
    if (node->bootstrap) return bootstrap_turn(node);
    saving_wait(node);
    struct mail mail = gather(node);
    saving_poll(node);
    step(node, mail, peers_take(node->peers));
    if (!node->save_blocked) {
        send(node, node->output.now, node->output.now_count);
        if (node->leader_term) answer_early(node);
    }
    bool saved = saving_turn(node);
    look_at_clock_again(node);
    if (saved) {
        send(node, node->output.after, node->output.after_count);
        applying_committed(node);
        raft_applied(node->raft, node->applied, KEPT_ENTRIES);
        leadership_refresh(node);
        note_current(node);
    }
    if (node->status.commit != node->view.commit && !node_is_alone(node))
        node->hurry = true; /* the others are to know */
    if (node->behind_since_ms) node->hurry = true;
    node_publish_state(node);
    answer_asks(node);
    if (saved) requests_hold(node); /* after the answers: a slow turn does not refuse what it can answer */
    watches_expire(node->watches, node_read_time_ms(node));
    watches_turn(node->watches);
    requests_again(node, watches_due(node->watches));
    backups_write(node);
    pending_deliver(node->pending);
    watches_post(node->watches);
    keep(node);
    stop_when_idle(node);
    peers_flush(node->peers);
    view_publish(node);
    return !node->stopped;
}

/* --- what it says of itself --- */

uint64_t node_hold_ms(const struct node *node)
{
    return 2 * node->settings.election_ms;
}

uint64_t node_open_term(const struct node *node)
{
    if (node->leader_term) return node->leader_term;
    bool follows = node->status.leader && node->status.leader != node->identity.node;
    return follows ? node->status.term : 0;
}

uint64_t node_read_time_ms(const struct node *node)
{
    uint64_t applied_ms = state_mark(node->contents.state).time_ms, now_ms = readclock_ms();
    if (now_ms) now_ms -= (uint64_t)node->clock.ahead_ms + wall_time_ahead_ms(node->rows);
    return now_ms > applied_ms ? now_ms : applied_ms;
}

uint64_t node_propose(struct node *node, const struct operation *operation, const void *args, uint64_t origin,
                      uint64_t request)
{
    node->payload.size = 0;
    command_encode_at(&(struct command){entry_time_next(node), operation, origin, request, args},
                      level_of(node->rows), &node->payload);
    return raft_propose(node->raft, RAFT_COMMAND, buffer_slice(&node->payload));
}

static const char *role(const struct node *node)
{
    static const char *const roles[] = {"follower", "candidate", "candidate", "leader"};
    const struct raft_member *self =
        raft_config_member(raft_config_in_force(node->raft), node->identity.node);
    if (self && self->membership == RAFT_VOTER) return roles[node->status.role];
    return self && self->membership == RAFT_OBSERVER ? "observer" : "learner";
}

void node_publish_state(struct node *node)
{
    struct state_mark mark = state_mark(node->contents.state);
    uint64_t ahead_ms = wall_time_ahead_ms(node->rows);
    pending_wall_time(node->pending, ahead_ms);
    watches_see(node->watches, &(struct watches_view){.rows = node->rows,
                                                      .applied = node->applied,
                                                      .term = mark.term,
                                                      .time_ms = mark.time_ms,
                                                      .ahead_ms = ahead_ms,
                                                      .now_ms = node->now_ms,
                                                      .latest_ms = node->saved_ms,
                                                      .unable_since_ms = node->unable_since_ms});
}

static void show_watches(const struct node *node, struct node_view *view)
{
    struct watches_counts counts = watches_counts(node->watches);
    view->watches = counts.streams;
    view->watches_behind = counts.streams - counts.live;
    view->requests_kept = counts.kept;
    view->watches_reset = counts.resets;
}

void view_publish(struct node *node)
{
    struct node_view *view = &node->view;
    show_watches(node, view);
    node->status = raft_status(node->raft);
    const struct raft_status *status = &node->status;
    view->phase = node->stopping                 ? NODE_STOPPING
                  : node->session || view->ready ? NODE_RUNNING
                  : view->phase == NODE_RUNNING  ? NODE_RUNNING
                                                 : NODE_STARTING;
    view->role = role(node);
    snprintf(view->leader, sizeof view->leader, "%s", node_member_name(node, status->leader));
    view->cluster = node->identity.cluster;
    view->term = status->term;
    view->commit = status->commit;
    view->applied = node->applied;
    view->last_index = status->last_index;
    view->leases = lease_clock_count(node->leases);
    view->waiters = pending_waiting(node->pending);
    view->log_bytes = raftlog_bytes(node->contents.log);
    view->state_rows_dirty = state_dirty(node->contents.state);
    view->ready = readiness_check(node);
    view->storage_full = node->disk.full;
    view->open = node->settings.open && !node->admission.on;
    view->access_on = node->admission.on;
    view->metrics_protected = node->admission.metrics_protected;
    view->turn_ms = node->now_ms;
    view->clock_off_entries_ms = (uint64_t)node->clock.ahead_ms + wall_time_ahead_ms(node->rows);
    view->certificate_ends_ms = peers_certificate_ends_ms(node->peers);
    view->figures = node->settings.figures;
    if (view->figures && node->rows) figures_look(view->figures, node->rows, node->now_ms);
    mailbox_show(node->settings.mailbox, view);
}

const char *node_name(const struct node *node)
{
    return node->identity.name;
}

struct peers *node_peers(const struct node *node)
{
    return node->peers;
}

bool node_is_alone(const struct node *node)
{
    return node->raft && raft_config_in_force(node->raft)->member_count == 1 &&
           raft_config_member(raft_config_in_force(node->raft), node->identity.node);
}

/* Whatever of it was opened. */
void node_close(struct node *node)
{
    snapshot_sender_close(node);
    backups_close(node);
    compacting_close(node);
    proposals_free(node);
    if (node->peers) peers_close(node->peers);
    if (node->bootstrap) bootstrap_free(node->bootstrap);
    watches_free(node->watches);
    pending_free(node->pending);
    lease_clock_free(node->leases);
    if (node->heartbeats) heartbeats_free(node->heartbeats);
    if (node->raft) raft_free(node->raft);
    if (node->contents.state) state_close(node->contents.state);
    if (node->contents.log) raftlog_close(node->contents.log);
    incarnation_file_close(&node->running.file);
    if (node->directory) datadir_close(node->directory);
    read_index_free(&node->questions);
    jwt_callers_free(&node->jwt_callers);
    arena_free(&node->arena);
    arena_free(&node->turn);
    buffer_free(&node->payload);
    buffer_free(&node->handing_over.lefts);
    contacts_discard(&node->contacts);
    free(node);
}
