/* See snapshot_sender.h. */
#include "coordd/node/disk/snapshot_sender.h"

#include "coordd/process/log.h"
#include "coordd/node/context.h"
#include "coordd/node/disk/snapshot_transfer.h"
#include "coordd/node/disk/space.h"
#include "coordd/node/wire.h"
#include "storage/snapshot/snapshot.h"

#include <stdio.h>

enum {
    POLL_MS = 10,    /* How often to check how much of the snapshot has been written. */
    KEEP_MS = 10000, /* How long a snapshot is kept after a member last needed it. */
    RETRY_MS = 1000, /* The pause after a failed attempt to create a snapshot. */
};

/* Returns the term in which this node may send snapshots, or 0. An elected leader sends them even before
 * it serves, because it may need the lagging member to commit the first entry of its term. */
static uint64_t sending_term(const struct node *node)
{
    return node->status.role == RAFT_LEADER ? node->status.term : 0;
}

static void discard(struct node *node)
{
    struct snapshot_sender *sender = &node->disk.snapshot_sender;
    if (sender->snapshot) snapshot_end(sender->snapshot);
    sender->snapshot = NULL;
    sender->canceled = false;
    sender->transfer_count = sender->history_limit = sender->shrunk_index = 0;
}

bool snapshot_sender_place(const struct node *node, struct state_mark mark, struct snapshot_place *place)
{
    *place = (struct snapshot_place){.index = mark.applied, .time_ms = mark.time_ms, .digest = mark.digest};
    if (state_committing(node->contents.state) ||
        !raft_place(node->raft, mark.applied, &place->term, &place->chain))
        return false;
    place->config = *raft_config_at(node->raft, mark.applied);
    return true;
}

struct snapshot *snapshot_sender_begin(struct node *node, char *error, size_t error_size)
{
    struct snapshot_place place;
    if (!snapshot_sender_place(node, state_committed(node->contents.state), &place)) return NULL;
    return snapshot_begin(node->directory, node->contents.state, &place, error, error_size);
}

static void log_failure(const char *why)
{
    LOG(ERROR, "writing a snapshot failed: a member cannot catch up", {"why", why});
}

static void begin(struct node *node)
{
    struct snapshot_sender *sender = &node->disk.snapshot_sender;
    char error[256] = "";
    if (sender->failed_ms && node->now_ms < sender->failed_ms + RETRY_MS) return;
    sender->snapshot = snapshot_sender_begin(node, error, sizeof error);
    if (sender->snapshot && !snapshot_write(sender->snapshot)) {
        discard(node);
        snprintf(error, sizeof error, "cannot create a thread");
    }
    sender->history_bytes = node->request.history_space.history_bytes;
    sender->writing = sender->snapshot != NULL;
    sender->failed_ms = *error ? node->now_ms : 0;
    if (sender->snapshot)
        LOG(INFO, "writing a snapshot for a member that is far behind",
            {"index", log_number(snapshot_place(sender->snapshot)->index)});
    else if (*error)
        log_failure(error);
}

static bool is_usable(const struct node *node)
{
    const struct snapshot *snapshot = node->disk.snapshot_sender.snapshot;
    return snapshot && snapshot_place(snapshot)->index + 1 >= node->view.first_index;
}

static void poll_writing(struct node *node)
{
    struct snapshot_sender *sender = &node->disk.snapshot_sender;
    if (snapshot_failed(sender->snapshot)) {
        if (!sender->canceled) log_failure(snapshot_error(sender->snapshot));
        sender->failed_ms = node->now_ms;
        discard(node);
    } else if (snapshot_complete(sender->snapshot)) {
        sender->writing = false;
        node->view.snapshots++;
        if (sender->canceled) discard(node);
    }
}

/* Does not wait for the thread, whose flush can take longer than an election timeout on a slow disk. */
void snapshot_sender_cancel(struct node *node)
{
    struct snapshot_sender *sender = &node->disk.snapshot_sender;
    if (!sender->snapshot) return;
    if (snapshot_complete(sender->snapshot) || snapshot_failed(sender->snapshot)) {
        discard(node);
    } else {
        snapshot_stop(sender->snapshot);
        sender->canceled = true;
    }
}

static struct transfer *transfer_to(struct snapshot_sender *sender, uint64_t id)
{
    for (size_t i = 0; i < sender->transfer_count; i++)
        if (sender->transfers[i].node == id) return &sender->transfers[i];
    /* The table has filled up with former members. */
    if (sender->transfer_count == RAFT_MEMBERS_MAX) sender->transfer_count = 0;
    struct transfer *transfer = &sender->transfers[sender->transfer_count++];
    *transfer = (struct transfer){.node = id};
    return transfer;
}

static bool send_chunk(struct node *node, const struct transfer *transfer)
{
    struct snapshot *snapshot = node->disk.snapshot_sender.snapshot;
    const struct snapshot_place *place = snapshot_place(snapshot);
    struct wire_chunk wire = {.term = sending_term(node),
                              .index = place->index,
                              .log_term = place->term,
                              .number = transfer->sent,
                              .count = snapshot_chunks(snapshot)};
    if (!snapshot_chunk(snapshot, transfer->sent, &node->turn, &wire.bytes)) {
        LOG_FACT(ERROR, "reading the snapshot failed: writing a new one");
        snapshot_sender_cancel(node);
        return false;
    }
    node_send(node, transfer->node, WIRE_CHUNK, &wire);
    return true;
}

static void send_to(struct node *node, uint64_t id)
{
    struct transfer *transfer = transfer_to(&node->disk.snapshot_sender, id);
    uint64_t count = snapshot_chunks(node->disk.snapshot_sender.snapshot);
    transfer_tick(transfer, node->now_ms);
    while (transfer_may_send(transfer, count) && send_chunk(node, transfer)) transfer->sent++;
}

static void discard_if_history_shrank(struct node *node)
{
    struct snapshot_sender *sender = &node->disk.snapshot_sender;
    if (!sender->shrunk_index && !history_care_exceeds(node->view.disk.history_bytes, sender->history_limit))
        sender->shrunk_index = node->apply.index;
    if (sender->shrunk_index && state_committed(node->contents.state).applied >= sender->shrunk_index)
        snapshot_sender_cancel(node);
}

void snapshot_sender_send(struct node *node)
{
    struct snapshot_sender *sender = &node->disk.snapshot_sender;
    struct raft_peer_status peers[RAFT_MEMBERS_MAX];
    size_t count = sending_term(node) ? raft_peers(node->raft, peers) : 0;
    bool wanted = false;
    if (sender->snapshot && sender->writing) poll_writing(node);
    if (sender->history_limit) discard_if_history_shrank(node);
    for (size_t i = 0; i < count; i++) {
        bool reachable = peers[i].heard_ms && node->now_ms - peers[i].heard_ms < node->settings.election_ms;
        if (peers[i].state != RAFT_PEER_NEEDS_SNAPSHOT || !reachable) continue;
        wanted = true;
        if (is_usable(node) && !sender->canceled) send_to(node, peers[i].node);
    }
    if (wanted) sender->wanted_ms = node->now_ms;
    if (wanted && !is_usable(node)) {
        discard(node);
        begin(node);
    }
    if (node->now_ms >= sender->wanted_ms + KEEP_MS) snapshot_sender_cancel(node);
}

void snapshot_sender_acknowledged(struct node *node, uint64_t from, const struct wire_chunk_taken *ack)
{
    struct snapshot_sender *sender = &node->disk.snapshot_sender;
    if (!ack->term || ack->term != sending_term(node)) return;
    if (ack->status == WIRE_HAS) {
        raft_snapshot_done(node->raft, from, ack->term, ack->index);
        return;
    }
    if (!sender->snapshot || snapshot_place(sender->snapshot)->index != ack->index) return;
    struct transfer *transfer = transfer_to(sender, from);
    if (ack->status == WIRE_TAKING) transfer_acknowledged(transfer, ack->next, node->now_ms);
    if (ack->status != WIRE_BAD) return;
    transfer_restart(transfer, node->now_ms);
    uint64_t limit = history_space_of_member(node, from);
    if (sender->history_limit || !history_care_exceeds(sender->history_bytes, limit)) return;
    sender->history_limit = limit;
    LOG(WARN, "a member has too little disk space for the snapshot: shrinking the history",
        {"member", node_member_name(node, from)}, {"bytes", log_number(limit)});
}

/* A member may never finish its transfer, for example because its disk is full. The log that waits for it
 * is limited in proportion to the state, so that writing new snapshots costs less than writing the log. It
 * may also take only as much disk space as it leaves free. */
static bool log_is_too_long(const struct node *node)
{
    enum { LEAST_BYTES = 256 * 1024 * 1024 };
    const struct raftlog *log = node->contents.log;
    struct state_space space = state_space(node->contents.state);
    uint64_t limit = LEAST_BYTES + 2 * (space.file_bytes - space.free_bytes + space.saved_bytes);
    if (limit > raftlog_disk_free(log)) limit = raftlog_disk_free(log);
    return space_is_short(node) || raftlog_bytes(log) > node->settings.log_keep_bytes + limit;
}

uint64_t snapshot_sender_keep(const struct node *node, uint64_t index)
{
    const struct snapshot_sender *sender = &node->disk.snapshot_sender;
    if (!is_usable(node) || (!sender->writing && log_is_too_long(node))) return index;
    uint64_t at = snapshot_place(sender->snapshot)->index;
    return at < index ? at : index;
}

uint64_t snapshot_sender_next_ms(const struct node *node)
{
    const struct snapshot_sender *sender = &node->disk.snapshot_sender;

    if (!sender->snapshot) return UINT64_MAX;
    return node->now_ms + (sender->writing ? POLL_MS : node->settings.heartbeat_ms);
}

void snapshot_sender_close(struct node *node)
{
    discard(node);
}
