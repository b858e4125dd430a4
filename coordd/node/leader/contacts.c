#include "coordd/node/leader/contacts.h"

#include "base/min_max.h"
#include "coord/lease/lease_clock.h"
#include "coordd/process/clock.h"
#include "coordd/node/cluster/distance.h"
#include "coordd/node/context.h"
#include "coordd/peers/peers.h"

enum {
    REQUEST_HEARTBEATS = 2, /* The pause between two requests for a copy. */
    SMALL_COPY = 400,       /* A copy of this many leases does not keep a link busy. */
    LEASES_PER_MS = 50,     /* The leader sends copies at this rate at most, except before a transfer. */
    RECENT_BYTES_MAX = 1024 * 1024,
    RENEWALS_MAX = 400000 /* The most leases that fit into one announcement. */
};

/* A renewal can be older than the machine's clock, so times are signed. The map cannot store a zero, so this
 * offset of 35 years is added to each time. */
#define TIME_OFFSET_MS (INT64_C(1) << 40)

/* --- the table --- */

static void record(struct contacts *contacts, uint64_t lease, int64_t at_ms)
{
    uintptr_t value = at_ms > -TIME_OFFSET_MS ? (uintptr_t)(at_ms + TIME_OFFSET_MS) : 1;
    if (value <= (uintptr_t)map_get(&contacts->times, lease)) return;
    // NOLINTNEXTLINE(performance-no-int-to-ptr): the value is never dereferenced
    map_put(&contacts->times, lease, (void *)value);
}

static int64_t time_of(const struct map_slot *slot)
{
    return (int64_t)(uintptr_t)slot->value - TIME_OFFSET_MS;
}

static int64_t time_before(const struct node *node, uint64_t age_ms)
{
    return (int64_t)node->now_ms - (age_ms < TIME_OFFSET_MS ? (int64_t)age_ms : TIME_OFFSET_MS);
}

static void advance_quorum_time(const struct node *node, uint64_t *heard_ms, uint64_t age_ms)
{
    int64_t at_ms = time_before(node, age_ms);
    if (at_ms > (int64_t)*heard_ms) *heard_ms = (uint64_t)at_ms;
}

/* Records the time unless the lease has ended. A lease that is missing from a complete copy has
 * ended, is dormant, or was created by an entry that this node has not applied yet. */
static void record_unless_ended(struct node *node, uint64_t lease, int64_t at_ms)
{
    if (lease >> LEASE_ENTRY_BITS > node->apply.index || map_get(&node->leader.contacts.times, lease))
        record(&node->leader.contacts, lease, at_ms);
}

static void discard(struct contacts *contacts)
{
    map_free(&contacts->times);
    buffer_free(&contacts->renewed);
    contacts->complete = contacts->previous = false;
    contacts->applied = 0;
    contacts->election.term = 0;
}

static void forget_recent(struct contacts *contacts)
{
    buffer_free(&contacts->recent);
    contacts->recent_after = 0;
}

void contacts_discard(struct node *node)
{
    discard(&node->leader.contacts);
    forget_recent(&node->leader.contacts);
}

/* The generation of a change is the index of its entry. */
static void record_change(struct node *node, const struct lease_change *change)
{
    if (!change->ttl_ms)
        map_remove(&node->leader.contacts.times, change->lease);
    else if (change->generation > node->leader.contacts.applied)
        record(&node->leader.contacts, change->lease, (int64_t)node->now_ms);
}

void contacts_apply(struct node *node, const struct lease_change *changes)
{
    struct contacts *contacts = &node->leader.contacts;
    for (; changes; changes = changes->link.next) {
        if (contacts->complete || contacts->previous) record_change(node, changes);
        if (contacts->recent_after) buffer_add(&contacts->recent, changes, sizeof *changes);
    }
    if (contacts->recent.size > RECENT_BYTES_MAX) forget_recent(contacts);
    if (contacts->times.count <= CONTACTS_MAX || contacts->election.term > contacts->term) return;
    /* No frame could carry this copy. The leader must still announce its renewals to the followers. */
    map_free(&contacts->times);
    contacts->complete = contacts->previous = false;
}

/* An adopted copy can cover a later entry, which has woken the lease again. */
void contacts_forget(struct node *node, uint64_t lease, uint64_t index)
{
    if (index > node->leader.contacts.applied) map_remove(&node->leader.contacts.times, lease);
}

/* --- sending --- */

/* In slot order, the leases would form long collision chains in a receiver's growing hash table, and in random order each
 * would cost both nodes a cache miss. Short runs of slots are therefore visited with a large odd stride. */
static const struct map_slot *slot_to_send(const struct map *times, size_t i)
{
    enum { RUN = 16 };
    return &times->slots[(i / RUN * 0x9e3779b1u * RUN + i % RUN) & (times->capacity - 1)];
}

/* Whether this candidate has witnessed every round that this node has. */
static bool knows_as_much(const struct contacts *contacts, uint64_t candidate, uint64_t term)
{
    const struct wire_contacts_known *known = &contacts->known;
    return contacts->candidate == candidate && known->election == term && known->term == contacts->term &&
           known->round >= contacts->round;
}

static void send_copy(struct node *node, uint64_t to, uint64_t term, uint64_t nonce)
{
    const struct contacts *contacts = &node->leader.contacts;
    const struct map *times = knows_as_much(contacts, to, term) ? &(struct map){0} : &contacts->times;
    if (times->count > CONTACTS_MAX) return;
    struct wire_contact *items = arena_alloc(&node->turn, times->count * sizeof *items);
    size_t count = 0;
    for (size_t i = 0; i < times->capacity; i++) {
        const struct map_slot *slot = slot_to_send(times, i);
        if (!slot->key) continue;
        int64_t age_ms = (int64_t)node->now_ms - time_of(slot);
        items[count++] = (struct wire_contact){slot->key, age_ms > 0 ? (uint64_t)age_ms : 0};
    }
    struct wire_contacts copy = {.term = term,
                                 .nonce = nonce,
                                 .round = contacts->round,
                                 .applied = node->apply.index,
                                 .leaderless_ms = node->now_ms - contacts->heard_ms,
                                 .items = {items, count}};
    node_send(node, to, WIRE_CONTACTS, &copy);
}

bool contacts_add_renewal(struct node *node, uint64_t lease)
{
    if (!lease_clock_announce(node->leases, lease, node->now_ms)) return false;
    if (node->leader.contacts.complete) record(&node->leader.contacts, lease, (int64_t)node->now_ms);
    if (!node_is_alone(node)) buffer_add(&node->leader.contacts.renewed, &lease, sizeof lease);
    return true;
}

/* Sends the renewals of a read round to the other members. The leader also announces once per heartbeat
 * when there is no new round, so that the followers know until when it could confirm renewals. If the
 * renewals do not fit into a frame, nothing is sent, and the followers notice the gap in the rounds. */
static void announce(struct node *node, uint64_t round)
{
    struct contacts *contacts = &node->leader.contacts;
    size_t count = round > contacts->round ? contacts->renewed.size / sizeof(uint64_t) : 0;
    contacts->heard_ms = node->status.heard_ms < node->now_ms ? node->status.heard_ms : node->now_ms;
    contacts->announced_ms = node->now_ms;
    struct wire_renewals renewals = {contacts->term,
                                     contacts->round,
                                     round,
                                     {contacts->renewed.data, count},
                                     node->now_ms - contacts->heard_ms};
    if (count <= RENEWALS_MAX) node_broadcast(node, WIRE_RENEWALS, &renewals);
    contacts->round = round;
    if (count) contacts->renewed.size = 0;
}

static void answer_request(struct node *node, struct copy_request *request)
{
    send_copy(node, request->from, node->leader.term, request->nonce);
    *request = (struct copy_request){0};
}

/* The election that follows a transfer needs the copies of a quorum, so the rate limit does not apply. */
static void answer_waiting_voters(struct node *node)
{
    const struct raft_config *config = raft_config_in_force(node->raft);
    for (size_t i = 0; i < config->member_count; i++) {
        struct copy_request *request = &node->leader.contacts.requests[i];
        if (config->members[i].membership == RAFT_VOTER && request->from == config->members[i].node &&
            node->now_ms <= request->at_ms + node->settings.election_ms)
            answer_request(node, request);
    }
}

/* A voter that knows no later round can then omit its times, which would delay the first write. */
static void send_known(struct node *node, uint64_t to, uint64_t election)
{
    struct contacts *contacts = &node->leader.contacts;
    if (!contacts->complete || contacts->term >= election) return;
    contacts->claimed_term = election;
    node_send(node, to, WIRE_CONTACTS_KNOWN,
              &(struct wire_contacts_known){election, contacts->term, contacts->round});
}

void contacts_receive_known(struct node *node, uint64_t from, const struct wire_contacts_known *known)
{
    node->leader.contacts.candidate = from;
    node->leader.contacts.known = *known;
}

void contacts_send_message(struct node *node, const struct raft_message *message)
{
    const struct contacts *contacts = &node->leader.contacts;
    bool leads = message->term == node->leader.term;
    bool is_new = message->round > contacts->round;
    bool is_due = node->now_ms >= contacts->announced_ms + node->settings.heartbeat_ms / 2;
    if (message->kind == RAFT_APPEND && leads && (is_new || is_due))
        announce(node, is_new ? message->round : contacts->round);
    if (message->kind == RAFT_TIMEOUT_NOW && leads && contacts->complete) answer_waiting_voters(node);
    if (message->kind == RAFT_VOTE) send_known(node, message->to, message->term);
    /* The copy also accompanies a rejected vote, because a rejection too shows that this node has
     * persisted the term and acknowledges no earlier leader. */
    bool covers_earlier_terms = contacts->term < message->term ? contacts->complete : contacts->previous;
    if (message->kind == RAFT_VOTE_REPLY && covers_earlier_terms && contacts->term <= message->term)
        send_copy(node, message->to, message->term, 0);
}

void contacts_receive_request(struct node *node, uint64_t from, const struct wire_contacts_request *request)
{
    struct contacts *contacts = &node->leader.contacts;
    const struct raft_config *config = raft_config_in_force(node->raft);
    const struct raft_member *member = raft_config_member(config, from);
    if (!member || !request->nonce) return;
    struct copy_request *waiting = &contacts->requests[member - config->members];
    *waiting = (struct copy_request){from, request->nonce, node->now_ms};
    if (!node->leader.term || !contacts->complete || node->now_ms < contacts->next_ms) return;
    /* A large copy may still be on its way. */
    if (contacts->times.count > SMALL_COPY && peers_is_busy(node->peers, from, PEER_URGENT)) return;
    contacts->next_ms = node->now_ms + contacts->times.count / LEASES_PER_MS;
    answer_request(node, waiting);
}

/* --- on a follower --- */

/* Notes that the leader of `term` has reached `round`, and discards the copy if it may lack a renewal.
 * A new leader's first append can arrive while this node is still persisting its vote, so the times of the
 * previous terms are kept for that vote. */
static void advance_round(struct contacts *contacts, uint64_t term, uint64_t round)
{
    if (term == contacts->term && round <= contacts->round) return;
    if (contacts->complete && term > contacts->term) {
        contacts->previous = true;
        contacts->complete = false;
    } else {
        discard(contacts);
    }
    if (term != contacts->term) contacts->next_ms = 0;
    contacts->term = term;
    contacts->round = round;
}

void contacts_receive_message(struct node *node, const struct raft_message *message)
{
    struct contacts *contacts = &node->leader.contacts;
    if (message->kind != RAFT_APPEND || message->term < raft_status(node->raft).term) return;
    advance_round(contacts, message->term, message->round);
    if (contacts->complete || node->now_ms < contacts->next_ms) return;
    if (!contacts->recent_after) contacts->recent_after = node->apply.index;
    if (!contacts->nonce) contacts->nonce = random_number() | 1;
    contacts->next_ms = node->now_ms + REQUEST_HEARTBEATS * node->settings.heartbeat_ms +
                        distance_to_peer_ms(node, message->from);
    node_send(node, message->from, WIRE_CONTACTS_REQUEST, &(struct wire_contacts_request){contacts->nonce});
}

void contacts_receive_renewals(struct node *node, const struct wire_renewals *renewals)
{
    struct contacts *contacts = &node->leader.contacts;
    const uint64_t *leases = renewals->leases.items;
    if (!contacts->complete || renewals->term != contacts->term || renewals->previous != contacts->round ||
        renewals->round < contacts->round)
        return;
    advance_quorum_time(node, &contacts->heard_ms, renewals->leaderless_ms);
    for (size_t i = 0; i < renewals->leases.count; i++)
        record_unless_ended(node, leases[i], (int64_t)node->now_ms);
    contacts->round = renewals->round;
}

/* Adopts the leader's copy only if it answers a request of this process, and covers every round that this
 * node has seen and every entry that it has applied, apart from the recent ones. */
static void adopt_leader_copy(struct node *node, const struct wire_contacts *copy)
{
    struct contacts *contacts = &node->leader.contacts;
    const struct wire_contact *items = copy->items.items;
    const struct lease_change *recent = (const void *)contacts->recent.data;
    uint64_t needed = contacts->recent_after ? contacts->recent_after : node->apply.index;
    if (contacts->complete || copy->nonce != contacts->nonce || copy->term != contacts->term ||
        copy->round < contacts->round || copy->applied < needed)
        return;
    discard(contacts);
    for (size_t i = 0; i < copy->items.count; i++)
        if (items[i].lease) record(contacts, items[i].lease, time_before(node, items[i].age_ms));
    advance_quorum_time(node, &contacts->heard_ms, copy->leaderless_ms);
    contacts->round = copy->round;
    contacts->applied = copy->applied;
    for (size_t i = 0; i < contacts->recent.size / sizeof *recent; i++) record_change(node, &recent[i]);
    forget_recent(contacts);
    contacts->complete = true;
}

/* --- becoming the leader --- */

static void merge_voter_copy(struct node *node, uint64_t from, const struct wire_contacts *copy)
{
    struct contacts *contacts = &node->leader.contacts;
    const struct wire_contact *items = copy->items.items;
    if (copy->term <= contacts->term || copy->term != raft_status(node->raft).term) return;
    /* The copy may omit the times that this node has lost since it requested the vote. */
    if (contacts->claimed_term == copy->term && !contacts->complete) return;
    if (contacts->election.term != copy->term) {
        if (!contacts->complete) discard(contacts);
        contacts->election.term = copy->term;
        contacts->election.heard_ms = contacts->heard_ms;
        contacts->election.applied = contacts->election.count = 0;
        contacts->election.least_applied = UINT64_MAX;
    }
    for (size_t i = 0; i < contacts->election.count; i++)
        if (contacts->election.voters[i] == from) return;
    if (contacts->election.count == RAFT_VOTERS_MAX) return;
    contacts->election.voters[contacts->election.count++] = from;
    for (size_t i = 0; i < copy->items.count; i++) {
        if (contacts->complete)
            record_unless_ended(node, items[i].lease, time_before(node, items[i].age_ms));
        else if (items[i].lease)
            record(contacts, items[i].lease, time_before(node, items[i].age_ms));
    }
    if (copy->applied > contacts->election.applied) contacts->election.applied = copy->applied;
    if (copy->applied < contacts->election.least_applied) contacts->election.least_applied = copy->applied;
    advance_quorum_time(node, &contacts->election.heard_ms, copy->leaderless_ms);
}

void contacts_receive_copy(struct node *node, uint64_t from, const struct wire_contacts *copy)
{
    if (copy->nonce)
        adopt_leader_copy(node, copy);
    else
        merge_voter_copy(node, from, copy);
}

static bool has_quorum(const struct node *node)
{
    const struct contacts *contacts = &node->leader.contacts;
    const struct raft_config *config = raft_config_in_force(node->raft);
    size_t copies = 0;
    if (contacts->election.term != node->leader.term) return false;
    for (size_t i = 0; i < config->member_count; i++) {
        const struct raft_member *member = &config->members[i];
        if (member->membership != RAFT_VOTER) continue;
        copies += member->node == node->identity.node && contacts->complete;
        for (size_t k = 0; k < contacts->election.count; k++)
            copies += member->node == contacts->election.voters[k];
    }
    return copies >= raft_config_quorum(config);
}

static void record_from_clock(void *contacts, uint64_t lease, int64_t at_ms)
{
    record(contacts, lease, at_ms);
}

/* The margin keeps a leader near the limit from rebuilding its copy in every turn. */
void contacts_rebuild(struct node *node)
{
    struct contacts *contacts = &node->leader.contacts;
    size_t most = contacts->rebuilt ? CONTACTS_MAX - CONTACTS_MAX / 8 : CONTACTS_MAX;
    if (contacts->complete || !lease_clock_is_loaded(node->leases) || lease_clock_count(node->leases) > most)
        return;
    lease_clock_each_contact(node->leases, record_from_clock, contacts);
    contacts->complete = contacts->rebuilt = true;
}

/* Clients could not renew while there was no leader, so that time does not count against their leases. A
 * new leader without a complete copy has not recorded the entries that it applied. It therefore does not
 * shorten a lease that was touched by an entry which no voter's copy covers. */
bool contacts_start_leading(struct node *node)
{
    struct contacts *contacts = &node->leader.contacts;
    bool known = has_quorum(node);
    int64_t leaderless_ms = (int64_t)(node->now_ms - contacts->election.heard_ms);
    uint64_t covered = contacts->complete ? UINT64_MAX : contacts->election.applied;
    if (known) {
        lease_clock_inherit(node->leases,
                            (struct lease_witnesses){contacts->times, leaderless_ms - TIME_OFFSET_MS,
                                                     lesser(covered, node->apply.index),
                                                     contacts->election.least_applied});
        contacts->times = (struct map){0};
    }
    contacts_discard(node);
    contacts->rebuilt = false;
    contacts_rebuild(node);
    contacts->term = node->leader.term;
    contacts->round = contacts->next_ms = 0;
    contacts->heard_ms = node->now_ms;
    return known;
}
