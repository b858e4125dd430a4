/* The witness: what Raft promises between its nodes, watched from outside. It keeps beside every node what
 * that node's disk must hold (the log's chains, term and vote), and notes what nodes say to each other.
 *
 * Held after every turn: 1. votes, appended entries and terms are saved before they are spoken of; what was
 * saved is there after a restart. 2. A node votes once in a term; a leader has the votes of a quorum, and
 * every committed entry. 3. Entries of one index and term are the same everywhere; what one node commits no
 * other commits differently. 4. What a leader commits is of its own term, and on the disks of a quorum of the
 * voters in force; what it believes of a peer is on that peer's disk, and was answered in its own term. 5.
 * The newest configuration in the log is the one in force; one change at a time, behind an entry of the own
 * term; a snapshot brings the one of its index. 6. Only voters stand; terms begin with somebody standing, out
 * of turn only at a leader's word; nobody deposes a leader that a quorum hears, or leads without one. */
#include "tests/sim/judges/witness_disk.h"

#include "base/buffer.h"
#include "base/check.h"
#include "base/crc32c.h"
#include "base/memory.h"
#include "raft/internal.h"

static struct {
    struct map votes;              /* vote_key -> id of whom it voted for */
    unsigned disks[NODES_MAX + 1]; /* that each machine has lost */
    struct map stood;              /* terms for which somebody stood */
    struct map asked; /* term * 16 + number of who was asked to stand by the leader of that term */
    struct {
        uint64_t index;
        uint32_t hash;
    } configs[256]; /* committed ones; the first is that with which the log began */
    size_t config_count;
} seen;

/* 0: of a disk that is gone, or went back in time. */
static unsigned number_of(uint64_t id)
{
    for (unsigned n = 1; n <= world.node_count; n++)
        if (id && nodes[n].id == id && !nodes[n].went_back) return n;
    return 0;
}

static void set_flag(struct map *map, uint64_t key)
{
    if (key) map_put(map, key, &seen);
}

/* --- what is committed --- */

static void note_committed(const struct sim_node *sim, const struct raft *raft, uint64_t index)
{
    uint64_t term = 0;
    uint32_t chain = 0;
    if (!index || index <= raft->log.base_index || !raft_place(raft, index, &term, &chain)) return;
    struct place *place = place_of(index);
    if (place->committed && place->committed != chain)
        sim_fail("%s commits another entry %llu than a node before", sim->name, (unsigned long long)index);
    place->committed = chain;
}

void witness_applied(const struct sim_node *sim, const struct raft_entry *entry)
{
    struct place *place = place_of(entry->index);
    if (place->committed && place->committed != entry->chain)
        sim_fail("%s applies another entry %llu than a node committed", sim->name,
                 (unsigned long long)entry->index);
    place->committed = entry->chain;
    if (entry->kind != RAFT_CONFIG) return;
    CHECK(seen.config_count < sizeof seen.configs / sizeof seen.configs[0]);
    seen.configs[seen.config_count].index = entry->index;
    seen.configs[seen.config_count++].hash = crc32c(0, entry->payload.data, entry->payload.size);
}

/* --- what nodes say --- */

/* Of a Raft message's form (raft/message.c) what is before its entries. */
static bool take_head(struct slice body, struct raft_message *message)
{
    enum { KINDS = 3 /* of the frame, of the message, flags */ };
    if (body.size < KINDS || body.data[0] != WIRE_RAFT) return false;
    *message = (struct raft_message){.kind = (enum raft_message_kind)body.data[1],
                                     .reject = body.data[2] & 1,
                                     .transfer = body.data[2] & 2};
    if (message->kind == RAFT_APPEND) return false;
    body = slice_of(body.data + KINDS, body.size - KINDS);
    return take_u64le(&body, &message->from) && take_u64le(&body, &message->to) &&
           take_varint(&body, &message->term) && take_varint(&body, &message->index) &&
           take_varint(&body, &message->log_term) && take_u32le(&body, &message->chain) &&
           take_varint(&body, &message->commit) && take_varint(&body, &message->round);
}

/* A machine that has lost its disk is another voter. */
static uint64_t vote_key(uint64_t term, unsigned number)
{
    return (term * 16 + number) * 64 + seen.disks[number];
}

static void heard_vote(const struct sim_node *from, const struct raft_message *message)
{
    uint64_t key = vote_key(message->term, from->number);
    uint64_t before = (uint64_t)(uintptr_t)map_get(&seen.votes, key);
    if (before && before != message->to)
        sim_fail("%s votes twice in term %llu", from->name, (unsigned long long)message->term);
    map_put(&seen.votes, key, (void *)(uintptr_t)message->to);
}

static void heard_stand(const struct sim_node *from, const struct raft_message *message)
{
    set_flag(&seen.stood, message->term);
    if (message->transfer && !map_get(&seen.asked, (message->term - 1) * 16 + from->number))
        sim_fail("%s stands out of turn in term %llu, though no leader of the term before asked it to",
                 from->name, (unsigned long long)message->term);
}

static void heard_round(const struct sim_node *from, const struct raft_message *message)
{
    unsigned number = number_of(message->to);
    struct watched *leader = &watched[number];
    struct peer_view *view = &leader->peers[from->number];
    if (!number || !leader->running || leader->lead_term != message->term) return;
    if (message->round > view->round) view->round = message->round;
}

void witness_said(const struct sim_node *from, struct slice body)
{
    struct raft_message message;
    const struct raft *raft = from->node ? from->node->raft : NULL;
    if (from->went_back && world.back_id == from->id && body.data[0] == WIRE_RAFT)
        sim_fail("%s speaks although its disk went back", from->name);
    if (!take_head(body, &message)) return;
    if (message.from != from->id) sim_fail("%s speaks as a node that it is not", from->name);
    if (raft && raft->role == RAFT_CANDIDATE)
        set_flag(&seen.stood, raft->hard.term); /* if it ends just now */
    if (message.kind == RAFT_VOTE_REPLY && !message.reject) heard_vote(from, &message);
    if (message.kind == RAFT_VOTE) heard_stand(from, &message);
    if (message.kind == RAFT_APPEND_REPLY) heard_round(from, &message);
    if (message.kind == RAFT_TIMEOUT_NOW) set_flag(&seen.asked, message.term * 16 + number_of(message.to));
}

static void check_said(const struct sim_node *sim, const struct raft_message *messages, size_t count)
{
    const struct watched *watch = watched_by(sim);
    for (size_t i = 0; i < count; i++) {
        const struct raft_message *message = &messages[i];
        bool voted = message->term == watch->term &&
                     (message->kind == RAFT_VOTE ? watch->vote == sim->id : watch->vote == message->to);
        if (message->kind == RAFT_VOTE && !voted) sim_fail("%s stands before its vote is saved", sim->name);
        if (message->kind == RAFT_VOTE_REPLY && !message->reject && !voted)
            sim_fail("%s votes before its vote is saved", sim->name);
        if (message->kind == RAFT_APPEND_REPLY && !message->reject && message->index > watch->last)
            sim_fail("%s acknowledges entry %llu before it is saved", sim->name,
                     (unsigned long long)message->index);
        if (message->kind == RAFT_APPEND && message->term > watch->term)
            sim_fail("%s sends entries of a term that is not saved", sim->name);
        bool heard = watch->leader && watch->leader != watch->gone && watch->role == RAFT_FOLLOWER &&
                     watch->term + 1 == message->term &&
                     sim->node->now_ms - watch->heard_ms < sim->node->settings.election_ms;
        if (message->kind == RAFT_PRE_VOTE_REPLY && !message->reject && heard)
            sim_fail("%s would vote although it heard its leader lately", sim->name);
    }
}

/* --- configurations --- */

static uint32_t hash_of(const struct raft_config *config)
{
    struct buffer bytes = {0};
    raft_config_encode(config, &bytes);
    uint32_t hash = crc32c(0, bytes.data, bytes.size);
    buffer_free(&bytes);
    return hash;
}

static bool votes(const struct raft_config *config, uint64_t id)
{
    const struct raft_member *member = raft_config_member(config, id);
    return member && member->membership == RAFT_VOTER;
}

static void check_config(const struct sim_node *sim, const struct raft *raft)
{
    const struct watched *watch = watched_by(sim);
    const struct placed_config *placed = raft_placed_now(raft), *first = ring_at(&raft->configs, 0);
    uint64_t index = watch->config_index > watch->base ? watch->config_index : 0;
    if (index ? placed->index != index : placed->index > watch->base)
        sim_fail("%s: the configuration in force is of entry %llu, the log's newest of %llu", sim->name,
                 (unsigned long long)placed->index, (unsigned long long)index);
    size_t at = seen.config_count;
    if (!at && first->config.member_count) seen.configs[seen.config_count++].hash = hash_of(&first->config);
    if (!at || !watch->base || watch->base != watch->installed) return;
    while (at > 1 && seen.configs[at - 1].index > watch->base) at--;
    if (first->index <= watch->base && hash_of(&first->config) != seen.configs[at - 1].hash)
        sim_fail("%s has another configuration at entry %llu", sim->name, (unsigned long long)watch->base);
}

/* --- leaders --- */

/* Whether `holds` is true of so many voters that it is of a quorum. Of a member whose disk is gone nobody
 * knows: it may have been. */
static bool quorum(const struct raft_config *config, bool (*holds)(unsigned number, uint64_t what),
                   uint64_t what)
{
    size_t voters = 0, count = 0;
    for (size_t i = 0; i < config->member_count; i++) {
        if (config->members[i].membership != RAFT_VOTER) continue;
        unsigned number = number_of(config->members[i].node);
        voters++;
        count += !number || holds(number, what);
    }
    return count > voters / 2;
}

static uint64_t elected; /* whom voted_for asks about */

static bool voted_for(unsigned number, uint64_t term)
{
    return nodes[number].id == elected ||
           (uint64_t)(uintptr_t)map_get(&seen.votes, vote_key(term, number)) == elected;
}

/* Of the committed entry at index. */
static uint64_t term_of(uint64_t index)
{
    const struct known_entry *entry = place_of(index)->entries;
    while (entry && entry->chain != place_of(index)->committed) entry = entry->next;
    return entry ? entry->term : UINT64_MAX;
}

static bool has_committed(unsigned number, uint64_t index)
{
    if (term_of(index) <= nodes[number].lost_term) return true; /* It may have had the entry. */
    return watched[number].base >= index || kept_chain(&watched[number], index) == place_of(index)->committed;
}

static void check_elected(const struct sim_node *sim, const struct raft *raft)
{
    struct watched *watch = watched_by(sim);
    uint64_t known = judge_last(), term = raft->hard.term;
    elected = sim->id;
    if (!quorum(raft_config_in_force(raft), voted_for, term))
        sim_fail("%s leads in term %llu without the votes of a quorum", sim->name, (unsigned long long)term);
    if (known > watch->base && term_of(known) < term && !watch->blocked &&
        kept_chain(watch, known) != place_of(known)->committed)
        sim_fail("%s leads in term %llu without the committed entry %llu", sim->name,
                 (unsigned long long)term, (unsigned long long)known);
    memset(watch->peers, 0, sizeof watch->peers);
    watch->lead_term = term;
    watch->alone_ms = 0;
}

static void check_peer(const struct sim_node *sim, const struct raft *raft, const struct peer *peer)
{
    unsigned number = number_of(peer->id);
    struct peer_view *view = &watched_by(sim)->peers[number];
    const struct watched *other = &watched[number];
    if (!number) return;
    if (view->id != peer->id) *view = (struct peer_view){.id = peer->id, .round = view->round};
    if (raft->hard.term <= nodes[number].lost_term) {
        if (peer->match < view->match) mark(MARK_LOST_ENTRIES_SENT_AGAIN);
        view->match = peer->match;
        return;
    }
    if (peer->match < view->match)
        sim_fail("%s: what %s has fell from %llu to %llu", sim->name, nodes[number].name,
                 (unsigned long long)view->match, (unsigned long long)peer->match);
    if (peer->round > view->round)
        sim_fail("%s: %s answered round %llu, not %llu", sim->name, nodes[number].name,
                 (unsigned long long)view->round, (unsigned long long)peer->round);
    view->match = peer->match;
    if (other->term > raft->hard.term || peer->match <= other->base || peer->match <= raft->log.base_index)
        return;
    if (other->cut_short && peer->match > other->last)
        return; /* it ended while a newer leader replaced them */
    if (kept_chain(other, peer->match) != entries_chain_at(&raft->log, peer->match))
        sim_fail("%s believes that %s has entry %llu", sim->name, nodes[number].name,
                 (unsigned long long)peer->match);
}

static void check_commit(const struct sim_node *sim, const struct raft *raft)
{
    const struct watched *watch = watched_by(sim);
    const struct placed_config *placed = raft_placed_now(raft);
    uint64_t commit = raft->hard.commit, term = 0;
    if (commit <= watch->commit || commit <= raft->log.base_index) return;
    entries_term_at(&raft->log, commit, &term);
    if (term != raft->hard.term)
        sim_fail("%s commits entry %llu of an older term", sim->name, (unsigned long long)commit);
    bool before = placed->index > watch->last_index && placed->index > commit; /* it came in this turn */
    if (!quorum(&placed->config, has_committed, commit) &&
        !(before && quorum(raft_config_at(raft, placed->index - 1), has_committed, commit)))
        sim_fail("%s commits entry %llu, which is not on the disks of a quorum", sim->name,
                 (unsigned long long)commit);
}

static void check_changes(const struct sim_node *sim, const struct raft *raft)
{
    size_t open = 0;
    for (size_t i = 1; i < raft->configs.count; i++)
        open += ((const struct placed_config *)ring_at(&raft->configs, i))->index > raft->hard.commit;
    if (raft->hard.commit >= raft->noop && open > 1)
        sim_fail("%s: %zu changes of the members at once", sim->name, open);
    if (raft_placed_now(raft)->index > raft->noop && raft->hard.commit < raft->noop)
        sim_fail("%s changes the members before an entry of its own term is committed", sim->name);
    if (raft_placed_now(raft)->index <= raft->hard.commit && !votes(raft_config_in_force(raft), sim->id))
        sim_fail("%s was removed and leads", sim->name);
}

/* On a narrow link, a peer's replies can wait for seconds behind a long frame, whose bytes then count as
 * replies. */
static bool long_frames_complete_quorum(const struct sim_node *sim, const struct raft *raft)
{
    uint64_t recent_ms = 2 * (uint64_t)raft->settings.heartbeat_ms;
    size_t replying = raft_is_voter(raft, sim->id), sending = 0;
    for (size_t i = 0; i < raft->peer_count; i++) {
        const struct peer *peer = &raft->peers[i];
        if (world.now_ms - watched_by(sim)->arriving_ms[number_of(peer->id)] < recent_ms)
            sending += peer->votes;
        else if (raft->now_ms - peer->heard_ms < raft->settings.election_ms)
            replying += peer->votes;
    }
    return sending && replying + sending >= raft_quorum(raft);
}

/* A quorum that does not answer deposes a leader after one timeout, at the latest after two. Turns that come
 * late are not held against it. */
static void check_quorum_answers(const struct sim_node *sim, const struct raft *raft)
{
    enum { LATE_MS = 100 };
    struct watched *watch = watched_by(sim);
    uint64_t heard_ms = raft_quorum_heard_ms(raft), passed_ms = raft->now_ms - watch->now_ms;
    bool answered =
        heard_ms != watch->heard_ms || !raft->peer_count || long_frames_complete_quorum(sim, raft);
    watch->alone_ms = answered ? 0 : watch->alone_ms + (passed_ms < LATE_MS ? passed_ms : LATE_MS);
    if (watch->alone_ms > 3 * raft->settings.election_ms)
        sim_fail("%s leads although no quorum has answered for %llu ms", sim->name,
                 (unsigned long long)watch->alone_ms);
}

static void check_leader(const struct sim_node *sim, const struct raft *raft)
{
    struct watched *watch = watched_by(sim);
    bool new = watch->lead_term != raft->hard.term;
    if (new) check_elected(sim, raft);
    for (size_t i = 0; i < raft->peer_count; i++) check_peer(sim, raft, &raft->peers[i]);
    if (!new) check_commit(sim, raft);
    if (!new) check_quorum_answers(sim, raft);
    check_changes(sim, raft);
}

/* --- after each turn --- */

static void begin(struct sim_node *sim, const struct raft *raft)
{
    struct watched *watch = watched_by(sim);
    disk_restarted(sim, raft);
    watch->running = true;
    watch->blocked = watch->cut_short = false;
    watch->role = RAFT_FOLLOWER;
    watch->leader = watch->gone = watch->lead_term = watch->alone_ms = watch->heard_ms = 0;
    watch->commit = 0;
    watch->term = raft->hard.term;
    watch->vote = raft->hard.vote;
    watch->now_ms = raft->now_ms;
    set_flag(&seen.stood, raft->hard.term); /* perhaps by itself, in the turn in which it ended */
}

static void check_role(const struct sim_node *sim, const struct raft *raft)
{
    const struct placed_config *placed = raft_placed_now(raft);
    bool may = votes(&placed->config, sim->id) ||
               (placed->index > raft->hard.commit && votes(raft_config_at(raft, placed->index - 1), sim->id));
    if (raft->role != RAFT_FOLLOWER && raft->role != RAFT_LEADER && !may)
        sim_fail("%s stands but does not vote", sim->name);
    if (raft->role == RAFT_CANDIDATE || raft->role == RAFT_LEADER) set_flag(&seen.stood, raft->hard.term);
    if (raft->hard.term && !map_get(&seen.stood, raft->hard.term))
        sim_fail("%s is in term %llu, for which nobody stood", sim->name,
                 (unsigned long long)raft->hard.term);
}

void witness_gone(const struct sim_node *sim, uint64_t id)
{
    struct watched *watch = watched_by(sim);
    if (watch->leader == id) watch->gone = id;
}

void witness_arriving(const struct sim_node *sim, unsigned from)
{
    watched_by(sim)->arriving_ms[from] = world.now_ms;
}

void witness_turn(struct sim_node *sim)
{
    struct watched *watch = watched_by(sim);
    const struct node *node = sim->node;
    const struct raft *raft = node->raft;
    const struct raft_output *output = &node->disk.saving.output;
    if (!watch->running) {
        begin(sim, raft);
        return;
    }
    disk_flushed(sim);
    bool blocked = watch->blocked;
    watch->blocked = node->disk.saving.blocked;
    if (!blocked) check_said(sim, output->now, output->now_count);
    if (node->disk.saving.blocked) return;
    disk_written(sim, raft);
    check_said(sim, output->after, output->after_count);
    if (raft_is_saved(raft)) check_config(sim, raft);
    check_role(sim, raft);
    note_committed(sim, raft, raft->hard.commit);
    if (raft->role == RAFT_LEADER) check_leader(sim, raft);
    watch->role = raft->role;
    watch->leader = raft->leader;
    watch->gone = 0;
    watch->heard_ms = raft->role == RAFT_LEADER ? raft_quorum_heard_ms(raft) : raft->heard_at_ms;
    watch->commit = raft->hard.commit;
    watch->last_index = entries_last(&raft->log);
    watch->now_ms = raft->now_ms;
}

/* What the turn in which it ended had saved may have been spoken of. What was still to be saved may have
 * replaced entries. */
void witness_died(struct sim_node *sim)
{
    struct watched *watch = watched_by(sim);
    const struct raft *raft = sim->node ? sim->node->raft : NULL;
    if (raft && watch->running) disk_flushed(sim);
    bool saved =
        raft && watch->running && !raft->saving && !raft->flushing && !sim->node->disk.saving.blocked;
    if (saved) disk_written(sim, raft);
    watch->written.flushing = false;
    watch->running = false;
    watch->cut_short = true;
    watch->lead_term = 0;
    if (!raft || saved) return;
    if (watch->last > entries_last(&raft->log)) watch->last = entries_last(&raft->log);
    for (uint64_t index = raft->log.base_index + 1; index <= watch->last; index++)
        if (kept_chain(watch, index) && kept_chain(watch, index) != entries_chain_at(&raft->log, index))
            watch->last = index - 1;
}

void witness_wiped(struct sim_node *sim)
{
    struct watched *watch = watched_by(sim);
    seen.disks[sim->number]++;
    free(watch->chains);
    free(watch->written.entries);
    *watch = (struct watched){0};
}
