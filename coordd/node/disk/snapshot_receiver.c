/* See snapshot_receiver.h. */
#include "coordd/node/disk/snapshot_receiver.h"

#include "coordd/process/log.h"
#include "coordd/node/applying.h"
#include "coordd/node/context.h"
#include "coordd/node/disk/backups.h"
#include "coordd/node/disk/compacting.h"
#include "coordd/node/disk/snapshot_sender.h"
#include "coordd/node/leader/contacts.h"
#include "coordd/node/request/pending.h"
#include "coordd/node/request/writes/proposals.h"
#include "coordd/node/request/session.h"
#include "coordd/node/time/entry_time.h"
#include "coordd/watch/watch.h"

#include <errno.h>

enum {
    PAUSE_FIRST_MS = 1000,
    PAUSE_MAX_MS = 32000,
    IDLE_TIMEOUT_MS = 60000 /* After this long without a chunk, the sender is assumed to have stopped. */
};

void snapshot_receiver_close(struct node *node)
{
    struct snapshot_receiver *receiver = &node->disk.snapshot_receiver;
    if (receiver->incoming) snapshot_intake_end(receiver->incoming);
    receiver->incoming = NULL;
    receiver->next_chunk = 0;
    receiver->complete = false;
}

static void reply(struct node *node, enum wire_intake status)
{
    const struct snapshot_receiver *receiver = &node->disk.snapshot_receiver;
    struct wire_chunk_taken ack = {receiver->term, receiver->index, receiver->next_chunk, (uint64_t)status};
    node_send(node, receiver->leader, WIRE_CHUNK_TAKEN, &ack);
}

/* Each attempt loads the leader and fills this disk, so the pause grows. */
static void pause_after_failure(struct node *node, const char *why)
{
    struct snapshot_receiver *receiver = &node->disk.snapshot_receiver;
    if (receiver->pause_ms < PAUSE_MAX_MS)
        receiver->pause_ms = receiver->pause_ms ? 2 * receiver->pause_ms : PAUSE_FIRST_MS;
    receiver->resume_ms = node->now_ms + receiver->pause_ms;
    LOG(ERROR, "the snapshot cannot be received: retrying after a pause", {"why", why},
        {"pause_ms", log_number(receiver->pause_ms)},
        {"do", "enlarge the disk; if it can hold one copy of the state and the other members have a quorum, "
               "you can instead stop this node, move its data directory away and start it again"});
    snapshot_receiver_close(node);
    reply(node, WIRE_BAD);
}

/* The old state backs entries that this node has acknowledged, so only a repair may delete it. During the first three
 * attempts, the cluster can shorten the history instead. */
static void give_up_old_state(struct node *node)
{
    const struct snapshot_receiver *receiver = &node->disk.snapshot_receiver;
    if (receiver->pause_ms >= 4 * (uint64_t)PAUSE_FIRST_MS &&
        ledger_fits_only_instead(node, peer_info_of(node, receiver->leader).health.data_bytes) &&
        repair_is_harmless(node))
        damage_found("the state is outdated, and the disk has no space for a snapshot beside it");
}

static bool begin_receiving(struct node *node)
{
    char error[256] = "";
    struct snapshot_receiver *receiver = &node->disk.snapshot_receiver;
    /* The leader will try again. */
    if (node->now_ms < receiver->resume_ms || !compacting_stop(node)) return false;
    give_up_old_state(node);
    receiver->incoming = snapshot_intake_begin(node->directory, error, sizeof error);
    if (receiver->incoming)
        LOG(INFO, "receiving a snapshot: this node is far behind",
            {"from", node_member_name(node, receiver->leader)}, {"index", log_number(receiver->index)});
    else
        pause_after_failure(node, error);
    return receiver->incoming != NULL;
}

static void store_chunk(struct node *node, const struct wire_chunk *chunk)
{
    struct snapshot_receiver *receiver = &node->disk.snapshot_receiver;
    repair_release_space(node);
    switch (snapshot_intake_chunk(receiver->incoming, chunk->number, chunk->bytes)) {
    case INTAKE_MORE:
        receiver->next_chunk = chunk->number + 1;
        reply(node, WIRE_TAKING);
        break;
    case INTAKE_WHOLE: {
        const struct snapshot_place *place = snapshot_intake_place(receiver->incoming);
        receiver->complete = place->index == receiver->index && place->term == receiver->log_term;
        receiver->next_chunk = chunk->number + 1;
        if (!receiver->complete) snapshot_receiver_close(node);
        break;
    }
    case INTAKE_BAD:
        LOG_FACT(WARN, "received an invalid snapshot chunk: restarting the transfer");
        snapshot_receiver_close(node);
        reply(node, WIRE_BAD);
        break;
    case INTAKE_NO_SPACE:
        pause_after_failure(node, "the disk is full");
        break;
    }
}

void snapshot_receiver_chunk(struct node *node, uint64_t from, const struct wire_chunk *chunk)
{
    struct snapshot_receiver *receiver = &node->disk.snapshot_receiver;
    bool same =
        receiver->incoming && receiver->index == chunk->index && receiver->log_term == chunk->log_term;
    bool late = receiver->incoming && chunk->term == receiver->term && chunk->index < receiver->index;
    if (node->status.role == RAFT_LEADER || chunk->term < node->status.term || receiver->complete || late)
        return;
    if (!same) snapshot_receiver_close(node);
    receiver->last_chunk_ms = node->now_ms;
    receiver->leader = from;
    receiver->term = chunk->term;
    receiver->index = chunk->index;
    receiver->log_term = chunk->log_term;
    if (raft_has(node->raft, chunk->index, chunk->log_term)) {
        snapshot_receiver_close(node);
        reply(node, WIRE_HAS);
    } else if (chunk->number != receiver->next_chunk) {
        reply(node, WIRE_TAKING); /* The reply names the chunk that is expected instead. */
    } else if (receiver->incoming || begin_receiving(node)) {
        store_chunk(node, chunk);
    }
}

/* This node cannot see the results of its requests in the entries that the snapshot covers. So it abandons
 * its session. The session ends when the next one begins, and with it end the waits that no client of this
 * node listens to anymore. Streams that hold something through the session end before that. */
static void forget_requests(struct node *node)
{
    proposals_forget_sent(node);
    pending_stop_sent(node->pending);
    session_end(node);
    session_publish(node);
}

void snapshot_receiver_install(struct node *node)
{
    struct snapshot_receiver *receiver = &node->disk.snapshot_receiver;
    if (!receiver->complete) return;
    struct snapshot_place place = *snapshot_intake_place(receiver->incoming);
    if (node->status.role == RAFT_LEADER || raft_has(node->raft, place.index, place.term)) {
        snapshot_receiver_close(node);
        return;
    }
    if (!raft_is_saved(node->raft) || state_committing(node->contents.state)) return;
    snapshot_sender_cancel(node); /* Its streams read the state that is being replaced. */
    backups_restart(node);
    struct raft_hard hard = node->disk.saving.output.hard;
    hard.commit = place.index;
    if (snapshot_switch(receiver->incoming, &node->contents, &hard) == -ENOSPC) {
        pause_after_failure(node, "the disk is full");
        return;
    }
    receiver->pause_ms = 0;
    receiver->incoming = NULL;
    receiver->complete = false;
    struct raft_base base = {place.index, place.term, place.chain, place.config};
    raft_install(node->raft, &base);
    node_state_replaced(node);
    applying_start_at(node, place.index, place.term);
    open_ports_begin(node);
    entry_time_follow(node, place.time_ms);
    node->view.first_index = place.index + 1;
    node->view.snapshots++;
    forget_requests(node);
    contacts_discard(node);
    watches_switched(node->watches);
    node_publish_state(node);
    reply(node, WIRE_HAS);
    LOG(INFO, "installed a snapshot from the leader", {"index", log_number(place.index)},
        {"term", log_number(place.term)});
}

void snapshot_receiver_tick(struct node *node)
{
    struct snapshot_receiver *receiver = &node->disk.snapshot_receiver;
    /* A leader with a longer log may have made the snapshot unnecessary. */
    if (node->apply.index >= receiver->index) receiver->pause_ms = 0;
    if (receiver->incoming && !receiver->complete &&
        node->now_ms >= receiver->last_chunk_ms + IDLE_TIMEOUT_MS)
        snapshot_receiver_close(node);
}
