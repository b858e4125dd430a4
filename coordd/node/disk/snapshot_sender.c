/* Members that are too far behind for the log get a snapshot: the leader writes one of its last committed
 * state, a little in each turn, and sends it in chunks; the receiver builds a new state of them and switches
 * to it.
 *
 * Sent chunks are acknowledged by the number wanted next; when nothing moves for a while they go again from
 * there. One snapshot serves all who need one, as long as the log still has what follows it. */
#include "coordd/node/node_internal.h"

#include "base/check.h"
#include "base/mutant.h"
#include "coordd/log.h"
#include <errno.h>

enum {
    STEP_BYTES = 1024 * 1024, /* written in one turn */
    KEEP_MS = 10000,          /* a snapshot that nobody needs any more */
    RETRY_MS = 1000,          /* when none could be made */
    INTAKE_MS = 60000         /* without a chunk: nobody sends any more */
};

static void give_up(struct node *node)
{
    struct snapshot_sender *snapshot_sender = &node->snapshot_sender;
    if (snapshot_sender->intake) snapshot_intake_end(snapshot_sender->intake);
    snapshot_sender->intake = NULL;
    snapshot_sender->intake_next = 0;
    snapshot_sender->whole = false;
}

/* --- the sender --- */

/* The term in which this node may send snapshots; 0: none. A leader need not lead for it: it may be
 * the member that is behind who is missing to commit the first entry of the term. */
static uint64_t sending_term(const struct node *node)
{
    if (MUTANT(73)) return node->leader_term;
    return node->status.role == RAFT_LEADER ? node->status.term : 0;
}

static void let_go(struct node *node)
{
    struct snapshot_sender *snapshot_sender = &node->snapshot_sender;
    if (snapshot_sender->snapshot) snapshot_end(snapshot_sender->snapshot);
    snapshot_sender->snapshot = NULL;
    snapshot_sender->transfer_count = 0;
}

struct snapshot *snapshot_sender_begin(struct node *node, char *error, size_t error_size)
{
    struct state_mark mark = state_committed(node->contents.state);
    struct snapshot_place place = {.index = mark.applied, .time_ms = mark.time_ms, .digest = mark.digest};
    if (!raft_place(node->raft, mark.applied, &place.term, &place.chain)) return NULL;
    place.config = *raft_config_at(node->raft, mark.applied);
    return snapshot_begin(node->directory, node->contents.state, &place, error, error_size);
}

static void begin(struct node *node)
{
    struct snapshot_sender *snapshot_sender = &node->snapshot_sender;
    char error[256] = "";
    if (snapshot_sender->failed_ms && node->now_ms < snapshot_sender->failed_ms + RETRY_MS) return;
    snapshot_sender->snapshot = snapshot_sender_begin(node, error, sizeof error);
    snapshot_sender->failed_ms = *error ? node->now_ms : 0;
    if (snapshot_sender->snapshot)
        LOG(INFO, "writing a snapshot for a member that is far behind",
            {"index", log_number(snapshot_place(snapshot_sender->snapshot)->index)});
    else if (*error)
        LOG(ERROR, "no snapshot can be made: a member stays behind", {"why", error});
}

static bool is_usable(const struct node *node)
{
    const struct snapshot *snapshot = node->snapshot_sender.snapshot;
    return snapshot && snapshot_place(snapshot)->index + 1 >= node->view.first_index;
}

static void write_on(struct node *node)
{
    struct snapshot_sender *snapshot_sender = &node->snapshot_sender;
    if (snapshot_step(snapshot_sender->snapshot, STEP_BYTES)) return;
    if (snapshot_failed(snapshot_sender->snapshot)) {
        LOG_FACT(ERROR, "the disk is full: no snapshot for the member that is behind; trying again");
        snapshot_sender->failed_ms = node->now_ms;
        let_go(node);
    } else {
        node->view.snapshots++;
    }
}

static struct transfer *transfer_to(struct snapshot_sender *snapshot_sender, uint64_t id)
{
    for (size_t i = 0; i < snapshot_sender->transfer_count; i++)
        if (snapshot_sender->transfers[i].node == id) return &snapshot_sender->transfers[i];
    if (snapshot_sender->transfer_count == RAFT_MEMBERS_MAX)
        snapshot_sender->transfer_count = 0; /* of members long gone */
    struct transfer *transfer = &snapshot_sender->transfers[snapshot_sender->transfer_count++];
    *transfer = (struct transfer){.node = id};
    return transfer;
}

static bool send_chunk(struct node *node, const struct transfer *transfer)
{
    struct snapshot *snapshot = node->snapshot_sender.snapshot;
    const struct snapshot_place *place = snapshot_place(snapshot);
    struct wire_chunk wire = {.term = sending_term(node),
                              .index = place->index,
                              .log_term = place->term,
                              .number = transfer->sent,
                              .count = snapshot_chunks(snapshot)};
    if (!snapshot_chunk(snapshot, transfer->sent, &node->turn, &wire.bytes)) {
        LOG_FACT(ERROR, "the snapshot cannot be read back: writing another");
        let_go(node);
        return false;
    }
    node_send(node, transfer->node, WIRE_CHUNK, &wire);
    return true;
}

static void send_to(struct node *node, uint64_t id)
{
    struct transfer *transfer = transfer_to(&node->snapshot_sender, id);
    uint64_t count = snapshot_chunks(node->snapshot_sender.snapshot);
    transfer_turn(transfer, node->now_ms);
    while (transfer_may_send(transfer, count) && send_chunk(node, transfer)) transfer->sent++;
}

void snapshot_sender_send(struct node *node)
{
    struct snapshot_sender *snapshot_sender = &node->snapshot_sender;
    struct raft_peer_status peers[RAFT_MEMBERS_MAX];
    size_t count = sending_term(node) ? raft_peers(node->raft, peers) : 0;
    bool wanted = false;
    for (size_t i = 0; i < count; i++) {
        bool here = peers[i].heard_ms && node->now_ms - peers[i].heard_ms < node->settings.election_ms;
        if (peers[i].state != RAFT_PEER_NEEDS_SNAPSHOT || !here) continue;
        wanted = true;
        if (snapshot_sender->snapshot && snapshot_complete(snapshot_sender->snapshot) && is_usable(node))
            send_to(node, peers[i].node);
    }
    if (wanted) snapshot_sender->wanted_ms = node->now_ms;
    if (wanted && !is_usable(node)) {
        let_go(node);
        begin(node);
    }
    if (snapshot_sender->snapshot && !snapshot_complete(snapshot_sender->snapshot)) write_on(node);
    if (snapshot_sender->snapshot && node->now_ms >= snapshot_sender->wanted_ms + KEEP_MS) let_go(node);
    if (snapshot_sender->intake && !snapshot_sender->whole &&
        node->now_ms >= snapshot_sender->intake_moved_ms + INTAKE_MS)
        give_up(node);
}

void snapshot_sender_acknowledged(struct node *node, uint64_t from, const struct wire_chunk_taken *taken)
{
    struct snapshot_sender *snapshot_sender = &node->snapshot_sender;
    if (!taken->term || taken->term != sending_term(node)) return;
    if (taken->status == WIRE_HAS) {
        raft_snapshot_done(node->raft, from, taken->term, taken->index);
        return;
    }
    if (!snapshot_sender->snapshot || snapshot_place(snapshot_sender->snapshot)->index != taken->index)
        return;
    struct transfer *transfer = transfer_to(snapshot_sender, from);
    if (taken->status == WIRE_TAKING) transfer_wants(transfer, taken->next, node->now_ms);
    if (taken->status == WIRE_BAD) transfer_restart(transfer, node->now_ms);
    /* WIRE_NO_ROOM: nothing moves, so the same chunk goes again by and by. */
}

uint64_t snapshot_sender_keep(const struct node *node, uint64_t index)
{
    const struct snapshot *snapshot = node->snapshot_sender.snapshot;
    uint64_t at = snapshot ? snapshot_place(snapshot)->index : index;
    return at < index ? at : index;
}

/* --- the receiver --- */

static void reply(struct node *node, enum wire_intake status)
{
    const struct snapshot_sender *snapshot_sender = &node->snapshot_sender;
    struct wire_chunk_taken taken = {snapshot_sender->intake_term, snapshot_sender->intake_index,
                                     snapshot_sender->intake_next, (uint64_t)status};
    node_send(node, snapshot_sender->intake_from, WIRE_CHUNK_TAKEN, &taken);
}

static bool begin_intake(struct node *node)
{
    char error[256] = "";
    struct snapshot_sender *snapshot_sender = &node->snapshot_sender;
    if (!compacting_stop(node)) return false; /* the chunk comes again */
    snapshot_sender->intake = snapshot_intake_begin(node->directory, error, sizeof error);
    if (snapshot_sender->intake)
        LOG(INFO, "receiving a snapshot: this node is far behind",
            {"from", node_member_name(node, snapshot_sender->intake_from)},
            {"index", log_number(snapshot_sender->intake_index)});
    else
        LOG(ERROR, "a snapshot cannot be received", {"why", error});
    return snapshot_sender->intake != NULL;
}

static void take_chunk(struct node *node, const struct wire_chunk *chunk)
{
    struct snapshot_sender *snapshot_sender = &node->snapshot_sender;
    switch (snapshot_intake_chunk(snapshot_sender->intake, chunk->number, chunk->bytes)) {
    case INTAKE_MORE:
        snapshot_sender->intake_next = chunk->number + 1;
        reply(node, WIRE_TAKING);
        break;
    case INTAKE_WHOLE: {
        const struct snapshot_place *place = snapshot_intake_place(snapshot_sender->intake);
        snapshot_sender->whole =
            place->index == snapshot_sender->intake_index && place->term == snapshot_sender->intake_log_term;
        snapshot_sender->intake_next = chunk->number + 1;
        if (!snapshot_sender->whole) give_up(node);
        break;
    }
    case INTAKE_BAD:
        LOG_FACT(WARN, "a chunk of the snapshot was not what it should be: beginning anew");
        give_up(node);
        reply(node, WIRE_BAD);
        break;
    case INTAKE_NO_ROOM:
        LOG_FACT(ERROR, "the disk is full: the snapshot cannot be received; beginning anew");
        give_up(node);
        reply(node, WIRE_BAD);
        break;
    }
}

void snapshot_receiver_chunk(struct node *node, uint64_t from, const struct wire_chunk *chunk)
{
    struct snapshot_sender *snapshot_sender = &node->snapshot_sender;
    bool same = snapshot_sender->intake && snapshot_sender->intake_index == chunk->index &&
                snapshot_sender->intake_log_term == chunk->log_term;
    bool late = snapshot_sender->intake && chunk->term == snapshot_sender->intake_term &&
                chunk->index < snapshot_sender->intake_index;
    if (node->status.role == RAFT_LEADER || chunk->term < node->status.term || snapshot_sender->whole || late)
        return;
    if (!same) give_up(node);
    snapshot_sender->intake_moved_ms = node->now_ms;
    snapshot_sender->intake_from = from;
    snapshot_sender->intake_term = chunk->term;
    snapshot_sender->intake_index = chunk->index;
    snapshot_sender->intake_log_term = chunk->log_term;
    if (raft_has(node->raft, chunk->index, chunk->log_term)) {
        give_up(node);
        reply(node, WIRE_HAS);
    } else if (chunk->number != snapshot_sender->intake_next) {
        reply(node, WIRE_TAKING); /* what is wanted instead */
    } else if (snapshot_sender->intake || begin_intake(node)) {
        take_chunk(node, chunk);
    }
}

/* What happened to requests in the entries that the snapshot stands for cannot be seen here. The session ends
 * with the next one's beginning, and with it the waits that nobody here listens for any more; streams that
 * hold something by it end before. */
static void forget_requests(struct node *node)
{
    proposals_forget_sent(node);
    pending_stop_sent(node->pending);
    node->session = node->session_asked_ms = 0;
    session_publish(node);
}

void snapshot_receiver_install(struct node *node)
{
    struct snapshot_sender *snapshot_sender = &node->snapshot_sender;
    if (!snapshot_sender->whole) return;
    struct snapshot_place place = *snapshot_intake_place(snapshot_sender->intake);
    if (node->status.role == RAFT_LEADER || raft_has(node->raft, place.index, place.term)) {
        give_up(node);
        return;
    }
    if (!raft_is_saved(node->raft)) return;
    let_go(node); /* of the state that goes */
    backups_restart(node);
    struct raft_hard hard = node->output.hard;
    hard.commit = place.index;
    if (snapshot_switch(snapshot_sender->intake, &node->contents, &hard) == -ENOSPC) return;
    snapshot_sender->intake = NULL;
    snapshot_sender->whole = false;
    struct raft_base base = {place.index, place.term, place.chain, place.config};
    raft_install(node->raft, &base);
    node->rows = state_rows(node->contents.state);
    node->applied = place.index;
    node->applied_term = place.term;
    entry_time_follow(node, place.time_ms);
    node->view.first_index = place.index + 1;
    node->view.snapshots++;
    forget_requests(node);
    contacts_discard(&node->contacts);
    watches_switched(node->watches);
    node_publish_state(node);
    reply(node, WIRE_HAS);
    LOG(INFO, "a received snapshot is this node's state now", {"index", log_number(place.index)},
        {"term", log_number(place.term)});
}

uint64_t snapshot_sender_next_ms(const struct node *node)
{
    const struct snapshot_sender *snapshot_sender = &node->snapshot_sender;
    if (snapshot_sender->whole) return node->now_ms + 20;
    if (!snapshot_sender->snapshot) return UINT64_MAX;
    return snapshot_complete(snapshot_sender->snapshot) ? node->now_ms + node->settings.heartbeat_ms : 0;
}

void snapshot_sender_close(struct node *node)
{
    let_go(node);
    give_up(node);
}
