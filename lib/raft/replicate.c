/* Replication: what a leader sends, what a follower accepts, and what is committed. */
#include "raft/internal.h"

#include "base/check.h"
#include "raft/divergence.h"

/* --- leader --- */

uint64_t raft_append_own(struct raft *raft, enum raft_entry_kind kind, struct slice payload)
{
    uint64_t last = entries_last(&raft->log);
    struct raft_entry entry = {.index = last + 1, .term = raft->hard.term, .kind = kind, .payload = payload};
    entry.chain = raft_chain(entries_chain_at(&raft->log, last), &entry);
    entries_append(&raft->log, &entry, true);
    if (kind == RAFT_CONFIG) raft_config_push(raft, entry.index, payload);
    return entry.index;
}

void raft_lead(struct raft *raft)
{
    CHECK(raft->role == RAFT_CANDIDATE);
    raft->role = RAFT_LEADER;
    raft->leader = raft->settings.self;
    raft_forget_rounds(raft);
    for (size_t i = 0; i < raft->peer_count; i++) peer_begin(&raft->peers[i], entries_last(&raft->log) + 1);
    raft->heartbeat_at_ms = raft->now_ms;
    raft->quorum_at_ms = raft->now_ms + raft->settings.election_ms;
    raft->quorum_grace_ms = raft->settings.election_ms;
    raft->noop = raft_append_own(raft, RAFT_NOOP, slice_of(NULL, 0));
}

static uint64_t match_of(const struct peer *peer)
{
    return peer->match;
}

static bool may_send_entries(const struct raft *raft, const struct peer *peer)
{
    return peer->state == PEER_REPLICATE && peer->inflight_bytes < RAFT_INFLIGHT_BYTES &&
           peer->inflight_count < (peer->recovering ? 1 : raft->settings.inflight_max);
}

/* Returns an append without entries. Index 0 matches every log, even after it has been trimmed. */
static struct raft_message append_after(const struct raft *raft, const struct peer *peer, uint64_t index)
{
    struct raft_message message = {.kind = RAFT_APPEND,
                                   .from = raft->settings.self,
                                   .to = peer->id,
                                   .term = raft->hard.term,
                                   .index = index,
                                   .commit = raft->hard.commit,
                                   .round = raft->round_sent};
    if (!index) return message;
    CHECK(entries_term_at(&raft->log, index, &message.log_term) == TERM_KNOWN);
    message.chain = entries_chain_at(&raft->log, index);
    return message;
}

/* The stream carries only rounds that the peer has acknowledged. A new round thus reaches the peer in a
 * heartbeat, after whatever the caller has sent about that round. */
static struct raft_message extend_stream(struct raft *raft, struct peer *peer,
                                         const struct raft_entry *entries, size_t count)
{
    struct raft_message message = append_after(raft, peer, peer->next - 1);
    size_t bytes = 0;
    message.in_stream = true;
    message.round = peer->round;
    message.entries = entries;
    message.entry_count = count;
    for (size_t i = 0; i < count; i++) bytes += entries[i].payload.size;
    if (count) peer_sent(peer, message.index + count, bytes);
    peer->commit_told = raft->hard.commit;
    return message;
}

/* The only voter of a cluster leads before its term is saved. After a crash it would use that term again, for
 * other entries. */
bool raft_may_send(const struct raft *raft)
{
    return raft->role == RAFT_LEADER && raft_hard_is_saved(raft);
}

bool raft_wants_entries(struct raft *raft, uint64_t *node, uint64_t *first)
{
    if (!raft_may_send(raft)) return false;
    for (size_t i = 0; i < raft->peer_count; i++) {
        const struct peer *peer = &raft->peers[i];
        bool on_disk = peer->next > raft->log.base_index && peer->next < entries_window(&raft->log);
        if (!on_disk || !may_send_entries(raft, peer) || peer->supplied) continue;
        *node = peer->id;
        *first = peer->next;
        return true;
    }
    return false;
}

/* One message a turn: what is behind gets there by and by, and does not crowd out the others. */
void raft_supply(struct raft *raft, uint64_t node, const struct raft_entry *entries, size_t count)
{
    struct peer *peer = raft_peer(raft, node);
    CHECK(peer && count && entries[0].index == peer->next && !raft->saving);
    peer->supplied = true;
    raft_send_now(raft, extend_stream(raft, peer, entries, count));
}

void raft_snapshot_done(struct raft *raft, uint64_t node, uint64_t term, uint64_t index)
{
    struct peer *peer = raft_peer(raft, node);
    if (raft->role != RAFT_LEADER || !peer || term != raft->hard.term || index > raft->hard.commit) return;
    if (index <= peer->match) return;
    peer_probe(peer, index + 1);
    peer_matched(peer, index);
    raft_advance_commit(raft);
}

static uint64_t heard_of(const struct peer *peer)
{
    return peer->heard_ms;
}

uint64_t raft_quorum_heard_ms(const struct raft *raft)
{
    return raft_quorum_reached(raft, raft->now_ms, heard_of);
}

/* Only entries of the own term are counted (Raft 5.4.2, figure 8); the earlier ones go with them. What is not
 * durable here waits, whoever has it: others would apply it and answer, and a read at the leader would not
 * see it. */
void raft_advance_commit(struct raft *raft)
{
    uint64_t term = 0, reached = raft_quorum_reached(raft, raft->durable, match_of);
    if (reached > raft->durable) reached = raft->durable;
    if (raft->role != RAFT_LEADER || reached <= raft->hard.commit) return;
    if (entries_term_at(&raft->log, reached, &term) != TERM_KNOWN) return;
    if (term != raft->hard.term) return;
    for (size_t i = 0; i < raft->peer_count; i++)
        if (raft->peers[i].commit_told >= raft->hard.commit) raft->peers[i].untold_ms = raft->now_ms;
    raft->hard.commit = reached;
}

/* Entries from next on, as many as one message takes. */
static size_t take_entries(const struct raft *raft, uint64_t next, const struct raft_entry **entries)
{
    size_t count = 0, bytes = 0;
    uint64_t last = entries_last(&raft->log);
    *entries = entries_get(&raft->log, next);
    if (!*entries) return 0;
    for (uint64_t index = next; index <= last; index++) {
        bytes += (*entries)[count].payload.size;
        if (count && bytes > raft->settings.batch_bytes_max) break;
        count++;
    }
    return count;
}

/* A probe also serves as the heartbeat. The term's no-op has no payload, and including it saves a new leader
 * a round trip. A peer that needs a snapshot is probed at the base. */
static void send_probe(struct raft *raft, struct peer *peer)
{
    uint64_t index = peer->next > raft->log.base_index ? peer->next - 1 : raft->log.base_index;
    struct raft_message message = append_after(raft, peer, index);
    if (peer->next == raft->noop) message.entries = entries_get(&raft->log, raft->noop);
    message.entry_count = message.entries != NULL;
    peer->probing = true;
    raft_send_now(raft, message);
}

/* It names an entry that the peer is known to have, so it can overtake the entries in flight. */
static void send_heartbeat(struct raft *raft, struct peer *peer)
{
    uint64_t index = peer->match >= raft->log.base_index ? peer->match : 0;
    if (index >= raft->hard.commit) peer->commit_told = raft->hard.commit;
    raft_send_now(raft, append_after(raft, peer, index));
}

/* With `checks`, an empty append follows the entries in flight. The peer rejects it if any of them were lost. */
static void send_stream(struct raft *raft, struct peer *peer, bool checks)
{
    const struct raft_entry *entries;
    while (may_send_entries(raft, peer)) {
        size_t count = take_entries(raft, peer->next, &entries);
        if (!count) break;
        raft_send_now(raft, extend_stream(raft, peer, entries, count));
        checks = false;
    }
    checks = checks && peer->inflight_count;
    if (!checks && !raft_notice_is_due(raft, peer)) return;
    /* Who waits here for what is committed is answered before the others hear of it; but they do not
     * wait for a flush. */
    if (checks || raft->durable < entries_last(&raft->log))
        raft_send_now(raft, extend_stream(raft, peer, NULL, 0));
    else
        raft_send_after(raft, extend_stream(raft, peer, NULL, 0));
}

static void forget_gone(struct raft *raft)
{
    size_t kept = 0;
    for (size_t i = 0; i < raft->peer_count; i++) {
        uint64_t at_ms = raft->peers[i].leaves_at_ms;
        if (at_ms && raft->now_ms >= at_ms) continue;
        if (kept != i) raft->peers[kept] = raft->peers[i];
        kept++;
    }
    raft->peer_count = kept;
}

void raft_send_appends(struct raft *raft)
{
    bool due = raft->now_ms >= raft->heartbeat_at_ms, heartbeat = raft->round_open || due;
    if (due) {
        raft->heartbeat_at_ms = raft->now_ms + raft->settings.heartbeat_ms;
        forget_gone(raft);
    }
    if (raft->round_open) raft->round_sent = raft->round;
    raft->round_open = false;
    for (size_t i = 0; i < raft->peer_count; i++) {
        struct peer *peer = &raft->peers[i];
        peer->supplied = false;
        if (peer->state == PEER_REPLICATE && peer->next > raft->log.base_index) {
            if (heartbeat) send_heartbeat(raft, peer);
            send_stream(raft, peer, due);
        } else if (heartbeat || (peer->state == PEER_PROBE && !peer->probing)) {
            send_probe(raft, peer);
        }
    }
    raft_confirm_rounds(raft);
}

/* After one loss, the peer rejects all later appends in flight. A new round separates those rejections from
 * the evidence of another loss. */
static void refused(struct raft *raft, struct peer *peer, const struct raft_message *message)
{
    uint64_t at = message->commit; /* the index that was refused */
    if (at && at == peer->match) raft_match_rejected(raft, peer, message->round);
    if (peer->state == PEER_REPLICATE) {
        if (at <= peer->match || message->round < peer->rewound_round) return;
        peer->rewound_round = raft_read(raft);
        peer->recovering = true;
        peer->last_loss_ms = raft->now_ms;
        if (!peer->first_loss_ms) peer->first_loss_ms = raft->now_ms;
    } else if (at != peer->next - 1 || message->index >= at) {
        return; /* of an older append, or senseless */
    }
    peer_probe(peer, entries_at_most(&raft->log, message->index, message->log_term) + 1);
}

/* Only the reply to a probe ends the search. */
static bool shows_match(const struct raft *raft, const struct peer *peer, const struct raft_message *reply)
{
    if (reply->index > entries_last(&raft->log)) return false;
    return peer->state == PEER_REPLICATE ||
           (reply->index + 1 >= peer->next && reply->round >= peer->rewound_round);
}

void raft_receive_append_reply(struct raft *raft, const struct raft_message *message)
{
    struct peer *peer = raft_peer(raft, message->from);
    bool past = message->term != raft->hard.term;
    if (raft->role != RAFT_LEADER || !peer || past) return;
    peer->active = true;
    peer->heard_ms = raft->now_ms;
    uint64_t round = message->round;
    if (round <= raft->round_sent && round > peer->round) peer->round = round;
    raft_confirm_rounds(raft);
    if (message->reject)
        refused(raft, peer, message);
    else if (shows_match(raft, peer, message)) {
        peer_matched(peer, message->index);
        raft_advance_commit(raft);
    }
}

/* --- follower --- */

static void diverged(const struct raft_entry *entry)
{
    divergence_found("the logs differ at entry %llu of term %llu although index and term agree",
                     (unsigned long long)entry->index, (unsigned long long)entry->term);
}

static void truncate(struct raft *raft, uint64_t index)
{
    if (index <= raft->hard.commit)
        divergence_found("the leader lacks entry %llu, which this node knows to be committed",
                         (unsigned long long)index);
    entries_truncate(&raft->log, index);
    raft_config_undo(raft, index);
    if (raft->unsaved > index) raft->unsaved = index;
    if (raft->durable >= index) raft->durable = index - 1;
    if (raft->flushing_to >= index) raft->flushing_to = index - 1;
}

/* The chains of what is offered follow from the one before: a message that breaks them was damaged on its
 * way. */
static bool chains_hold(uint32_t chain, const struct raft_entry *entries, size_t count, uint64_t index)
{
    for (size_t i = 0; i < count; i++) {
        if (entries[i].index != index + 1 + i || entries[i].chain != raft_chain(chain, &entries[i]))
            return false;
        chain = entries[i].chain;
    }
    return true;
}

static bool terms_hold(const struct raft_message *message)
{
    uint64_t term = message->log_term;
    struct raft_config config;
    for (size_t i = 0; i < message->entry_count; i++) {
        const struct raft_entry *entry = &message->entries[i];
        if (entry->term < term || entry->term > message->term) return false;
        if (entry->kind == RAFT_CONFIG && !raft_config_decode(entry->payload, &config)) return false;
        term = entry->term;
    }
    return true;
}

static void accept(struct raft *raft, const struct raft_entry *entry)
{
    uint64_t term = 0;
    enum term_at known = entries_term_at(&raft->log, entry->index, &term);
    if (known == TERM_COMPACTED) return;
    if (known == TERM_KNOWN && term == entry->term) {
        if (entries_chain_at(&raft->log, entry->index) != entry->chain) diverged(entry);
        return;
    }
    if (known == TERM_KNOWN) truncate(raft, entry->index);
    entries_append(&raft->log, entry, true);
    if (entry->kind == RAFT_CONFIG) raft_config_push(raft, entry->index, entry->payload);
}

/* Beside a flush a leader is answered at once, so that it knows that it is heard: with what is durable. The
 * rest is acknowledged by one message when it is. */
static void reply_beside_flush(struct raft *raft, struct raft_message message)
{
    struct ring *queued = &raft->queued_after;
    struct raft_message *last = queued->count ? ring_at(queued, queued->count - 1) : NULL;
    if (!message.reject && message.index > raft->durable) {
        if (last && last->kind == RAFT_APPEND_REPLY && last->to == message.to && last->index <= message.index)
            *last = message;
        else
            raft_send_after(raft, message);
        message.index = raft->durable;
    }
    raft_send_now(raft, message);
}

static void reply(struct raft *raft, const struct raft_message *to, bool reject, uint64_t index,
                  uint64_t log_term)
{
    /* The sender may have restarted and lead the current term, in which that number means a different round. */
    uint64_t round = to->term == raft->hard.term ? to->round : 0;
    struct raft_message message = {.kind = RAFT_APPEND_REPLY,
                                   .from = raft->settings.self,
                                   .to = to->from,
                                   .term = raft->hard.term,
                                   .index = index,
                                   .log_term = log_term,
                                   .commit = reject ? to->index : 0,
                                   .round = round,
                                   .reject = reject};
    if (raft->flushing && raft_hard_is_saved(raft))
        reply_beside_flush(raft, message);
    else
        raft_send_after(raft, message);
}

static void refuse(struct raft *raft, const struct raft_message *message)
{
    uint64_t below = message->index ? message->index - 1 : 0, term = 0;
    uint64_t hint = entries_at_most(&raft->log, below, message->log_term);
    if (entries_term_at(&raft->log, hint, &term) != TERM_KNOWN) term = 0;
    reply(raft, message, true, hint, term);
}

static bool previous_matches(struct raft *raft, const struct raft_message *message)
{
    uint64_t term = 0;
    enum term_at known = entries_term_at(&raft->log, message->index, &term);
    if (known == TERM_COMPACTED) return true; /* at or below the base: committed, so equal */
    if (known == TERM_BEYOND || term != message->log_term) return false;
    if (message->chain && entries_chain_at(&raft->log, message->index) != message->chain)
        diverged(&(struct raft_entry){.index = message->index, .term = term});
    return true;
}

void raft_receive_append(struct raft *raft, const struct raft_message *message)
{
    if (message->term < raft->hard.term) {
        reply(raft, message, true, entries_last(&raft->log), entries_last_term(&raft->log));
        return;
    }
    if (!terms_hold(message) ||
        !chains_hold(message->chain, message->entries, message->entry_count, message->index))
        return;
    if (raft->role == RAFT_LEADER && message->term == raft->hard.term)
        divergence_found("term %llu has two leaders", (unsigned long long)message->term);
    raft_become_follower(raft, message->term, message->from);
    if (message->commit > raft->commit_heard) raft->commit_heard = message->commit;
    if (!previous_matches(raft, message)) {
        refuse(raft, message);
        return;
    }
    for (size_t i = 0; i < message->entry_count; i++) accept(raft, &message->entries[i]);
    uint64_t last = message->index + message->entry_count;
    uint64_t commit = message->commit < last ? message->commit : last;
    bool more = commit > raft->hard.commit && commit <= entries_last(&raft->log);
    if (more) raft->hard.commit = commit;
    /* That something is committed, which was acknowledged before, needs no answer. */
    bool known =
        !message->entry_count && last <= raft->index_answered && message->round <= raft->round_answered;
    if (more && known) return;
    if (message->round > raft->round_answered) raft->round_answered = message->round;
    if (last > raft->index_answered) raft->index_answered = last;
    reply(raft, message, false, last, 0);
}
